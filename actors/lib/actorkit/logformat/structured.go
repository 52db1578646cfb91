package logformat

import (
	"encoding/json"
	"net/netip"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// synonyms maps released keys to the shared key for the same thing. A line has both.
var synonyms = map[string]string{
	"took": "duration", "elapsed": "duration", "latency": "duration", "time": "duration",
	"after": "retry_in", "retry": "retry_in", "restart_in": "retry_in", "backoff time": "retry_in",
	"accessor": "accessor_id", "agent": "node", "err": "error", "event_name": "event", "file": "path",
	"proxy": "service", "remote-address": "client",
}

// alwaysStrings lists the keys that hold different types in different lines, some of them written by libraries.
var alwaysStrings = []string{"first", "from", "id", "limit", "panic", "reason", "to", "type", "version"}

// AppendStructured appends an entry's fields as programs see them: each key appears once, with its last value, and has one type.
func AppendStructured(dst []zap.Field, e *messages.LogEntry) []zap.Field {
	fields := e.Fields
	if e.Logger == "serf" || e.Logger == "memberlist" { // only here, so that a line costs no parsing unless a program reads it
		fields, _ = AppendFrozen(slices.Clip(fields), "", gossipFields(e.Text))
	}
	index := func(key string) int { return slices.IndexFunc(dst, func(f zap.Field) bool { return f.Key == key }) }
	for _, f := range fields {
		if !isFrozen(&f) {
			f = freeze(f)
		}
		f = logfield.Printed(f) // without its prefix, a field also cannot replace @level or @message
		if f.Type != zapcore.StringType && slices.Contains(alwaysStrings, f.Key) {
			f = zap.String(f.Key, StringOf(&f))
		}
		if i := index(f.Key); i >= 0 {
			dst[i] = f
		} else {
			dst = append(dst, f)
		}
	}
	for _, f := range dst {
		f.Key = synonym(&f)
		if f.Key != "" && index(f.Key) < 0 {
			dst = append(dst, f)
		}
	}
	return dst
}

// synonym returns the shared key for a field that has a different key, or "".
func synonym(f *zap.Field) string {
	if f.Key != "from" {
		return synonyms[f.Key]
	}
	if _, err := netip.ParseAddrPort(f.String); err == nil {
		return "client"
	}
	if _, err := netip.ParseAddr(f.String); err == nil {
		return "client"
	}
	return "" // such as a log index
}

// StringOf returns a frozen field's value, without quotes.
func StringOf(f *zap.Field) string {
	switch f.Type {
	case zapcore.StringType:
		return f.String
	case zapcore.ReflectType:
		return string(f.Interface.(json.RawMessage))
	default:
		return string(appendScalar(nil, f))
	}
}

// Forward writes an entry to another zap logger, with the fields of the JSON format.
func Forward(to *zap.Logger, e *messages.LogEntry) {
	checked := to.Named(e.Logger).Check(e.Level, e.Text)
	if checked == nil {
		return
	}
	fields := AppendStructured(nil, e)
	for i, f := range fields {
		var list []string
		if f.Type != zapcore.ReflectType {
			continue
		}
		if err := json.Unmarshal([]byte(StringOf(&f)), &list); err == nil {
			fields[i] = zap.Strings(f.Key, list)
		}
	}
	checked.Caller = zapcore.EntryCaller{} // it would always be this function
	checked.Write(fields...)
}
