foreach folder : ['file', 'http', 'objects', 'output', 'postgres']
  if import('fs').exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach
