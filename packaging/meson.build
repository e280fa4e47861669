# SPDX-License-Identifier: Apache-2.0
# What "make install" adds to the programs: the service, manual pages, documentation, examples.

prefix = get_option('prefix')
configure_file(input: 'rabbitmq-server.service.in', output: 'rabbitmq-server.service',
  configuration: {'bindir': prefix / get_option('bindir')},
  install: true, install_dir: 'lib/systemd/system')
install_symlink('tokkimq.service', pointing_to: 'rabbitmq-server.service',
  install_dir: 'lib/systemd/system')
install_data('sysusers.conf', rename: 'rabbitmq.conf', install_dir: 'lib/sysusers.d')

foreach name, page : {
    'tokkimq': ['tokkimq', 'tokkimq, rabbitmq-server - message broker compatible with RabbitMQ'],
    'tokki-perf': ['tokki-perf', 'tokki-perf - load tool for AMQP 0-9-1 brokers'],
    'rabbitmqadmin': ['tokkictl', 'rabbitmqadmin - administer a broker through its HTTP API'],
  }
  custom_target(name + '.8', output: name + '.8', capture: true, install: true, install_dir: man_dir,
    command: [files('manual'), runnable[page[0]], name, meson.project_version(), page[1]])
endforeach
install_symlink('tokkictl.8', pointing_to: 'rabbitmqctl.8', install_dir: man_dir)
install_symlink('rabbitmq-server.8', pointing_to: 'tokkimq.8', install_dir: man_dir)

meson.add_install_script('copy-manual', share / 'doc/tokkimq')

# The launcher of the archive (packaging/bundle). It needs the static C library, which some distributions package apart.
if sanitizers == 'none' and host_machine.cpu_family() in ['x86_64', 'aarch64'] and cc.links(
    'int main(void) { return 0; }', args: '-static', name: 'a static program')
  executable('launcher', 'launcher.c', include_directories: inc, link_args: '-static', pie: false,
    override_options: ['b_coverage=false'])
endif
