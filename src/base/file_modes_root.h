/* push stores the mode of the file KEY in the key FILE_MODES_ROOT KEY, unless that mode is the
 * ordinary one. A role's rights to KEY also apply to that key. */
#pragma once

#define FILE_MODES_ROOT ".file-modes/"
