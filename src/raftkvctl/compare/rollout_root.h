/* Where push and pull keep their records; see rollout/record.h. */
#pragma once

#define ROLLOUT_ROOT ".rollouts/"
