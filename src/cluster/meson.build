lib_cluster = static_library(
  'cluster',
  [
    'alarm.c',
    'attempts.c',
    'cluster_ids.c',
    'initial_cluster.c',
    'invitation_token.c',
    'mark.c',
    'revoked_set.c',
    'saved_endpoints.c',
    'settings_text.c',
  ],
  include_directories: includes,
)
