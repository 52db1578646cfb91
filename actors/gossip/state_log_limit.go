package gossip

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

const (
	// logLimitPeriod is how long further lines about the same topic are suppressed.
	logLimitPeriod = time.Minute

	// maxLogTopics limits how many topics are tracked at a time. Further topics share one
	// limit. An attacker could otherwise create any number of them, because the source
	// address of a packet can be forged.
	maxLogTopics = 256

	// maxRefusalTopics limits how many refused joins are tracked separately for each address.
	// Several agents may run at one address, each refused for its own reason.
	maxRefusalTopics = 8
)

// logLimiter rate-limits the log lines of memberlist that a remote address can cause.
// Memberlist logs one for each bad packet, so anyone who can reach the port of a pool
// could fill the disk. logLimiter passes on the first line about each topic, and counts the
// others until logLimitPeriod is over. Lines about an opened stream, and lines about a refused
// join, are topics of their own, so they do not suppress other errors from the same
// address.
type logLimiter struct {
	lines throttle.Lines[topic]
}

// topic identifies lines that share a rate limit.
type topic struct {
	addr   netip.Addr // the remote address; zero: all topics beyond maxLogTopics
	opened bool       // the line only says that a stream was opened
	refuse string     // which agent was refused, and why; empty: the line is about something else
}

func newLogLimiter() logLimiter {
	return logLimiter{throttle.Lines[topic]{Every: logLimitPeriod, Max: maxLogTopics, Overflow: func(t topic) topic { return topic{opened: t.opened} }}}
}

// filter returns the line to log, or false if the line is suppressed.
func (l *logLimiter) filter(line string, now time.Time) (string, bool) {
	about, ok := topicOf(line)
	if !ok {
		return line, true
	}
	if about.refuse != "" && l.otherRefusals(about, now) >= maxRefusalTopics {
		about.refuse = ""
	}
	suppressed, ok := l.lines.Allow(about, now)
	switch {
	case !ok:
		return "", false
	case suppressed > 0:
		return fmt.Sprintf("%s (and %d more before)", line, suppressed), true
	default:
		return line, true
	}
}

// otherRefusals counts the refused joins from the same address that are tracked now. It
// returns 0 if this one is among them.
func (l *logLimiter) otherRefusals(about topic, now time.Time) (n int) {
	for other := range l.lines.Recent(now) {
		if other == about {
			return 0
		}
		if other.addr == about.addr && other.refuse != "" {
			n++
		}
	}
	return n
}

// topicOf returns the topic of a line, or false if the line is not rate-limited.
func topicOf(line string) (topic, bool) {
	name, text, _ := strings.Cut(line, ": ")
	level, _, _ := strings.Cut(name, " ")
	var about topic
	switch level {
	case "[WARN]", "[ERR]", "[ERROR]":
	case "[DEBUG]":
		if about.opened = strings.HasPrefix(text, "Stream connection "); !about.opened {
			return topic{}, false
		}
	default:
		return topic{}, false
	}
	i := strings.LastIndex(text, "from=")
	if i < 0 {
		return about, strings.HasPrefix(text, "Got invalid checksum") // this line has no address
	}
	at, err := netip.ParseAddrPort(text[i+len("from="):]) // the source port does not matter
	about.addr = at.Addr().Unmap()
	if why, refused := strings.CutPrefix(text[:i], "Failed push/pull merge: "); refused {
		about.refuse = why
	}
	return about, err == nil
}

// explainFailedProbe corrects a line of memberlist that blames the network for what may be this agent's configuration.
func explainFailedProbe(line string) string {
	if start, ok := strings.CutSuffix(line, ", network may be misconfigured"); ok {
		return start + "; either this agent's advertise address is wrong or a firewall drops UDP, and `consul status` shows which"
	}
	return line
}

// shortenRefutation shortens a line of memberlist that has the known and the received tags as
// hundreds of decimal numbers.
func shortenRefutation(line string) string {
	i := strings.LastIndex(line, " meta:([")
	if i < 0 || !strings.HasPrefix(line, "[WARN] memberlist: Refuting an alive message for ") {
		return line
	}
	return line[:i] + ", whose tags or versions differ from this agent's; it is from a previous run, or from another agent with the same name"
}
