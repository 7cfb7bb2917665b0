# What `pip install` puts into an environment: the release as the command `ottla`, and the package of the same name.
release = files('../../tools/release')
script = '"$0" --build . --without-sql --without-profile && cp release/ottla-$(uname -m) "$1" && rm -r release release.parts'
custom_target('wheel', command: ['sh', '-c', script, release, '@OUTPUT@'],
  output: 'ottla', depends: ottla, install: true, install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x', install_tag: 'runtime')
import('python').find_installation().install_sources('ottla/__init__.py', 'ottla/_server.py', 'ottla/py.typed', 'ottla/pytest_plugin.py',
  subdir: 'ottla', pure: true)
