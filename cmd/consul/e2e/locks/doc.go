// Package locks tests that the commands of `consul lock` never overlap, and that a healthy one survives a short outage.
//
// Each run has its own cluster in a simulated network. A seed selects the number of holders, and an order of signals, pauses, partitions
// and agent restarts. Each command locks a slot file with flock(1), and its descendants inherit that lock. A command that finds no free
// slot has therefore overlapped with another, however briefly.
//
//	make locks RUNS=100                         new seeds
//	make locks RUNS=1 SEED=7                    repeats one seed
//	make locks ARGS="-binary /path/to/consul"   tests another build
package locks
