cmocka = dependency('cmocka', required: false)
if cmocka.found()
  subdir('support')
  subdir('unit')
  subdir('cost')
endif
subdir('lib/programs')
subdir('sim')
subdir('fuzz')
