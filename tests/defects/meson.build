# The deliberate defects, and the copies of the sources that contain them. README.md explains both.
defect_tables = files('kv.txt', 'library.txt', 'net.txt', 'node.txt', 'raft.txt', 'raftkvctl.txt', 'service.txt', 'store.txt')
generate_defects = find_program('generate.py')
listed = run_command(generate_defects, 'list', defect_tables, check: false, env: {'PYTHONDONTWRITEBYTECODE': '1'})
if listed.returncode() != 0
  error(listed.stderr())
endif

# For each name in Found-By: the defects that this test must find, and the files that have their hooks.
defects_of = {}
hooked_files_of = {}
hooked_files = []
foreach line : listed.stdout().strip().split('\n')
  row = line.split('\t')
  defect = {'name': row[0], 'seed': row[3], 'symptom': row[4], 'options': row[5].split()}
  foreach finder : row[2].split()
    defects_of += {finder: defects_of.get(finder, []) + [defect]}
    foreach file : row[1].split()
      if file not in hooked_files_of.get(finder, [])
        hooked_files_of += {finder: hooked_files_of.get(finder, []) + [file]}
      endif
      if file not in hooked_files
        hooked_files += file
      endif
    endforeach
  endforeach
endforeach

originals = []
copy_names = []
foreach file : hooked_files
  originals += files('../../src' / file)
  copy_names += 'defective_' + file.replace('/', '_')
endforeach
copies = custom_target(
  'defective-copies',
  input: defect_tables,
  output: ['defect_list.c', copy_names],
  depend_files: [originals, 'table.py'],
  command: [generate_defects, 'write', meson.project_source_root() / 'src', '@OUTDIR@', '@INPUT@'],
  env: {'PYTHONDONTWRITEBYTECODE': '1'},
)
copy_of = {}
foreach i : range(hooked_files.length())
  copy_of += {hooked_files[i]: copies[i + 1]}
endforeach
lib_defective = static_library(
  'defective',
  ['defects.c', 'defect_from_environment.c', copies],
  c_args: '-Wno-misleading-indentation', # a hook stays on the line of its original
  dependencies: [dep_proto, node_dependencies, client_dependencies],
  include_directories: includes,
  build_by_default: false,
)

# For each name in Found-By: the objects that its test program links. They take precedence over those in the libraries of src.
defect_objects = {}
foreach finder, names : hooked_files_of
  sources = ['defects.c', copies[0]]
  foreach file : names
    sources += copy_of[file]
  endforeach
  defect_objects += {finder: lib_defective.extract_objects(sources)}
endforeach
defect_from_environment = lib_defective.extract_objects('defect_from_environment.c')
