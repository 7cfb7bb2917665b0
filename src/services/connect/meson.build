foreach folder : ['api', 'config', 'connectors', 'converters', 'data', 'plugins', 'runtime', 'store', 'transforms']
  if import('fs').exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach
