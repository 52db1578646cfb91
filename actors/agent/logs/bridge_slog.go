package logs

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/exp/zapslog"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// Slog returns a logger for the actor framework that writes to l.
//
// Messages contain tokens and user data, so no message is ever logged. The attribute
// "message" and all structured values are replaced by their types.
//
// Failures of actors ("Recovering") are logged at WARN. Dead letters are logged at
// TRACE, since an agent that stops causes many of them. Everything else that the
// framework logs at INFO is logged at DEBUG.
func Slog(l *zap.Logger) *slog.Logger {
	handler := func(core zapcore.Core) slog.Handler {
		return zapslog.NewHandler(core, zapslog.WithName(l.Name()), zapslog.AddStacktraceAt(math.MaxInt))
	}
	return slog.New(&frameworkHandler{next: handler(l.Core()), trace: handler(traceCore{l.Core()})})
}

// frameworkHandler changes the level of the framework's log lines and removes the
// contents of messages.
type frameworkHandler struct {
	next  slog.Handler
	trace slog.Handler // as next, but logs everything at TRACE, which slog does not have
}

var _ slog.Handler = (*frameworkHandler)(nil)

// Enabled implements slog.Handler. It lets all lines from INFO upwards through, since
// only Handle knows the level at which a line is logged.
func (h *frameworkHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h *frameworkHandler) Handle(ctx context.Context, r slog.Record) error {
	to, level, text := h.next, r.Level, r.Message
	switch {
	case strings.HasPrefix(text, "[DeadLetter]"):
		to, text = h.trace, "dead letter"
	case strings.Contains(text, "Recovering"):
		level, text = slog.LevelWarn, strings.TrimPrefix(text, "[ACTOR] ")
	case level == slog.LevelInfo:
		level = slog.LevelDebug
	}
	if !to.Enabled(ctx, level) {
		return nil
	}
	out := slog.NewRecord(r.Time, level, text, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		out.AddAttrs(redacted(a))
		if pid, ok := a.Value.Any().(*actor.PID); ok && pid != nil && a.Key == "actor" {
			name := logfield.Actor(actorName(pid))
			out.AddAttrs(slog.String(name.Key, name.String))
		}
		return true
	})
	return to.Handle(ctx, out)
}

// actorName returns the name that `consul actors` shows for an actor or its ancestor: "health" for "agent/health/check-1".
func actorName(pid *actor.PID) string {
	path := strings.Split(pid.Id, "/")
	return path[min(1, len(path)-1)]
}

// WithAttrs implements slog.Handler.
func (h *frameworkHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = redacted(a)
	}
	return &frameworkHandler{next: h.next.WithAttrs(clean), trace: h.trace.WithAttrs(clean)}
}

// WithGroup implements slog.Handler.
func (h *frameworkHandler) WithGroup(name string) slog.Handler {
	return &frameworkHandler{next: h.next.WithGroup(name), trace: h.trace.WithGroup(name)}
}

// redacted returns the attribute without the contents of messages. It keeps the name
// of a PID, numbers, texts, errors and the output of String methods, and replaces all
// other values by their types.
func redacted(a slog.Attr) slog.Attr {
	v := a.Value.Resolve()
	switch {
	case a.Key == "message":
		return slog.String(a.Key, fmt.Sprintf("%T", v.Any()))
	case v.Kind() == slog.KindGroup:
		var clean []slog.Attr
		for _, member := range v.Group() {
			clean = append(clean, redacted(member))
		}
		return slog.Attr{Key: a.Key, Value: slog.GroupValue(clean...)}
	case v.Kind() != slog.KindAny:
		return slog.Attr{Key: a.Key, Value: v}
	}
	switch x := v.Any().(type) {
	case *actor.PID:
		if x == nil {
			return slog.Attr{}
		}
		return slog.String(a.Key, x.Id)
	case error, fmt.Stringer:
		return slog.String(a.Key, fmt.Sprint(x))
	}
	switch reflect.ValueOf(v.Any()).Kind() {
	case reflect.Struct, reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array, reflect.Func, reflect.Chan, reflect.Invalid:
		return slog.String(a.Key, fmt.Sprintf("%T", v.Any()))
	}
	return slog.String(a.Key, fmt.Sprint(v.Any()))
}

// traceCore logs everything at TRACE.
type traceCore struct{ zapcore.Core }

// Enabled implements zapcore.LevelEnabler.
func (c traceCore) Enabled(zapcore.Level) bool { return c.Core.Enabled(messages.TraceLevel) }

// With implements zapcore.Core.
func (c traceCore) With(fields []zapcore.Field) zapcore.Core { return traceCore{c.Core.With(fields)} }

// Check implements zapcore.Core.
func (c traceCore) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	e.Level = messages.TraceLevel
	return c.Core.Check(e, ce)
}
