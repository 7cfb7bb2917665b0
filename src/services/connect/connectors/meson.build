foreach folder : ['file', 'http', 'objects', 'postgres']
  if import('fs').exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach
