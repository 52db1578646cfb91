// Package logs is the agent's log. It has the zap core that receives every entry, the
// actor that sends entries to subscribers, and adapters for the loggers of libraries.
//
//	any goroutine ──▶ zap core ──▶ sinks (terminal, log file), from the agent's level
//	serf, raft, slog ─┘   └─▶ queue ──▶ actor ──▶ http, rpc (`consul monitor`), from the subscriber's level
//
// NewLogger returns the root logger and its Control. It works before any actor runs.
// The goroutine that logs an entry only queues it for each destination (Destinations). In addition the entry
// goes into a bounded queue, from which the actor reads it. Logging therefore never
// waits for the actor, even if the actor is slow or does not run.
//
// The actor owns the recent entries and the subscriptions. The recent entries are the
// last 512 of each level from DEBUG upwards. Lines about single requests are among them
// only while somebody reads the log at that level (Heard). A subscription may also ask for TRACE. A subscriber that reads too slowly loses entries and receives their
// number.
//
// When the actor restarts, the recent entries are lost and the subscriptions end; their
// owners subscribe again. Entries in the queue, the output of the sinks and the log
// level are not affected.
//
// The package writes no log but the log file and syslog.
package logs
