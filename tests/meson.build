cmocka = dependency('cmocka', required: false)
subdir('support')
subdir('sim')
if cmocka.found()
  subdir('unit')
  subdir('cost')
endif
subdir('lib/programs')
subdir('fuzz')
