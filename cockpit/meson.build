install_subdir('page', strip_directory: true, install_dir: get_option('datadir') / 'cockpit/raftkv')
