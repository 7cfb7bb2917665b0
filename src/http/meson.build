rare_src += files(
  'health.c',
  'http.c',
  'library.c',
  'listeners.c',
  'scrape.c',
  'scrape_causes.c',
  'scrape_clients.c',
  'scrape_coordinators.c',
  'scrape_groups.c',
  'scrape_journal.c',
  'scrape_node.c',
  'scrape_replicas.c',
  'scrape_traffic.c')
