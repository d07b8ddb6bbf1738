"""How much each part must do in order to pass.

No flag or variable changes these numbers, and a change of this file voids all results. So the numbers can't follow the
results. They add to the fault suite's own conditions, which its verdict `ok` includes.
"""

# Real faults run at the suite's default rate. The suite itself divides its time into runs of six minutes, on fresh
# clusters. From 18 minutes on, it adds runs until every kind of fault has happened, so the last piece is that long.
FAULTS_SHORT_MINUTES = (6, 6)
FAULTS_LONG_MINUTES = 18
# A quarter of the default rate. Clients wait during faults, and the servers share the cores with them.
OPERATIONS_PER_SECOND = 250
FAULTS_PER_MINUTE = 10
FAULT_KINDS_SHORT = 25
FAULT_KINDS_LONG = 50

UPGRADE_MINUTES = 3

# From 1,000 seeds on, the suite demands that every command and every rare branch has met a fault.
SIMULATION_PIECES = 5
SEEDS_PER_PIECE = 1000
OPERATIONS_PER_SEED = 200
FAULTS_PER_SEED = 3

POWER_CUTS = 1000
FLIPPED_BITS = 1000

# For each decoder or parser.
FUZZ_SECONDS = 8
LIBFUZZER_SECONDS = 120
