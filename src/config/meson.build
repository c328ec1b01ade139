lib_config = static_library(
  'config',
  [
    'client_options.c',
    'local_nodes.c',
    'named_clusters.c',
    'option_keys.c',
    'option_text.c',
    'option_values.c',
    'options.c',
    'options_change.c',
    'parser.c',
    'setup_options.c',
    'shared_options.c',
  ],
  include_directories: includes,
)
