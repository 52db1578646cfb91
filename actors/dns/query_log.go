package dns

import (
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
)

func (s *server) logsQueries() bool { return logfield.DebugIsRead(s.log) }

// logQuery logs a response and its question, with Consul's message.
func (s *server) logQuery(m *dns.Msg, client netip.Addr, network string, began time.Time) {
	fields := []zap.Field{
		zap.String("question", strings.Join(questions(m), ", ")), zap.Stringer("client", client), zap.String("network", network),
		zap.String("rcode", dns.RcodeToString[m.Rcode]), zap.Int("answers", len(m.Answer)), logfield.Printed(logfield.Duration(time.Since(began))),
	}
	if why := reasonIn(m); why != "" {
		fields = append(fields, logfield.Printed(logfield.Reason(why)))
	}
	s.log.Debug("request served from client", fields...)
}

// reasonIn returns the text of a message's first Extended DNS Error, or "".
func reasonIn(m *dns.Msg) string {
	if opt := m.IsEdns0(); opt != nil {
		for _, option := range opt.Option {
			if e, ok := option.(*dns.EDNS0_EDE); ok {
				return e.ExtraText
			}
		}
	}
	return ""
}
