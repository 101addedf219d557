# The settings of the manual's site, for Zensical. pages.py adds the navigation, and `make site` builds it.
site_name: Penstock
site_description: Kafka's protocol without Kafka's weight
use_directory_urls: false
theme:
  font: false # the pages load nothing from other sites
  features: [navigation.footer, content.code.copy, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: blue grey}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: blue grey}
plugins: [search]
markdown_extensions:
  - pymdownx.superfences
  - sane_lists
  - toc: {permalink: true, slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}}
