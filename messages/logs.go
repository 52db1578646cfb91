package messages

import (
	"time"

	"go.uber.org/zap/zapcore"
)

// LogLevel is zap's level. The alias lets rules use levels without importing zap.
type LogLevel = zapcore.Level

// TraceLevel is one below zap's lowest level, as Consul's TRACE is below DEBUG. To
// log at it, call log.Log(messages.TraceLevel, ...). Where disabled trace logging
// must cost nothing, call log.Check and Write instead.
const TraceLevel = zapcore.DebugLevel - 1

// LogEntry is one entry of the log. Its fields hold copies of values, which the code
// that logged them can no longer change.
type LogEntry struct {
	Seq    uint64 // number of the entry in this process, from 1; subscribers receive entries in this order
	Time   time.Time
	Level  LogLevel
	Logger string // "serf", "raft", "agent"
	Text   string
	Fields []zapcore.Field // read only
}

// LogFilter reports whether a subscriber wants an entry. It runs on the subscriber's goroutine, so that a slow filter delays only
// that subscriber, and is not safe for concurrent use. An error closes the stream.
type LogFilter func(LogEntry) (bool, error)

// Match calls the filter. A nil filter matches every entry.
func (f LogFilter) Match(e LogEntry) (bool, error) {
	if f == nil {
		return true, nil
	}
	return f(e)
}

// SubscribeLogs asks for the recent log entries and for all that follow, from Level
// upwards.
//
// From:  http, rpc
// Reply: *LogSubscription
type SubscribeLogs struct {
	ToLogs
	Asked[*LogSubscription]
	Level LogLevel
}

// CancelSubscribeLogs ends a subscription whose requester has stopped waiting, and so does not know its ID.
//
// From:  http, rpc
// Reply: none
type CancelSubscribeLogs struct {
	ToLogs
	Request *SubscribeLogs
}

// UnsubscribeLogs ends a subscription.
//
// From:  http, rpc
// Reply: none
type UnsubscribeLogs struct {
	ToLogs
	ID uint64
}

// LogSubscription is the answer to SubscribeLogs. A subscriber that reads too slowly
// loses entries; the next entry that it receives has their number in Lost. If it
// reads nothing for thousands of entries, the subscription ends.
//
// To resume after Entries was closed, subscribe again and skip every entry whose Seq
// was already seen.
type LogSubscription struct {
	ID      uint64
	Recent  []LogEntry       // from the requested level upwards, oldest first
	Entries <-chan LogUpdate // closed when the actor stops or restarts, or when the subscriber reads too slowly
}

// LogUpdate is one entry for one subscriber.
type LogUpdate struct {
	Entry LogEntry
	Lost  int // entries that this subscriber has lost since the previous one
}
