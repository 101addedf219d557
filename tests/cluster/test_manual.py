#!/usr/bin/env python3
"""The commands of broker/docs/clusters.md start a working cluster."""
import os
import shlex

import nodes
from install import INSTALL, java
from manual import Session, write

TOOLS = {"storage": "kafka.tools.StorageTool", "leader-election": "org.apache.kafka.tools.LeaderElectionCommand"}

INSTALL["java"]()
session = Session("broker/docs/clusters.md", tester="tests/cluster/test_manual.py")
# Kafka comes from Maven, without its scripts: these run the same classes.
for name, main in TOOLS.items():
    write(os.path.join(session.folder, "bin/kafka-%s.sh" % name), '#!/bin/sh\nexec %s "$@"\n' % shlex.join(java(main)), 0o700)
write(os.path.join(session.folder, "bin/kafka-server-start.sh"),
      '#!/bin/sh\n[ "$1" = -daemon ] || exit 2\n%s "$2" >controller.log 2>&1 &\n' % shlex.join(java("kafka.Kafka")), 0o700)
session.run(seconds=3 * nodes.START_SECONDS)
print("ok")
