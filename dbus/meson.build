# The documented interfaces of src/api/dbus. tests/unit/api/test_bus_introspection.py compares them with the code.
bus_interfaces = files(
  'org.raftkv1.Access.xml',
  'org.raftkv1.Cluster.xml',
  'org.raftkv1.KV.xml',
  'org.raftkv1.Member.xml',
  'org.raftkv1.Operation.xml',
  'org.raftkv1.Node.xml',
  'org.raftkv1.Watch.xml',
)
install_data(bus_interfaces, install_dir: get_option('datadir') / 'dbus-1' / 'interfaces')
install_data('org.raftkv1.policy', install_dir: get_option('datadir') / 'polkit-1' / 'actions')
install_data('org.raftkv1.conf', install_dir: get_option('datadir') / 'dbus-1' / 'system.d')
