package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

// lineState is how a connection is drawn. A line for several connections has the highest of their states.
type lineState int

const (
	lineIdle lineState = iota
	lineUnmeasured
	lineFlowing
	lineDegraded
	lineDenied
	lineFailing
)

// String returns the state's CSS class.
func (s lineState) String() string {
	return [...]string{"idle", "unmeasured", "flowing", "degraded", "denied", "failing"}[s]
}

// Broken reports that the connection has errors or denials, or leads to a service that is down.
func (s lineState) Broken() bool { return s >= lineDegraded }

// load is the traffic of one or more connections. Requests and TCP connections have different units, so they are added separately.
type load struct {
	Measured bool
	hidden   bool // there is more traffic, with services that the token cannot read
	l7, tcp  display.Flow
}

func loadOf(f display.Flow) load {
	if f.TCP() {
		return load{Measured: true, tcp: f}
	}
	return load{Measured: true, l7: f}
}

func (l *load) add(other load) {
	l.Measured, l.hidden = l.Measured || other.Measured, l.hidden || other.hidden
	l.l7.Add(other.l7.Counts)
	l.tcp.Add(other.tcp.Counts)
	l.l7.Seconds, l.tcp.Seconds = max(l.l7.Seconds, other.l7.Seconds), max(l.tcp.Seconds, other.tcp.Seconds)
}

// Total returns the requests and connections together, for the shares of errors and denials.
func (l load) Total() display.Flow {
	total := l.l7
	total.Add(l.tcp.Counts)
	total.Seconds = max(l.l7.Seconds, l.tcp.Seconds)
	return total
}

// Rate returns the volume with its unit.
func (l load) Rate() string {
	switch {
	case l.hidden && l.Total().Idle():
		return "hidden traffic"
	case !l.Measured:
		return "not measured"
	case l.tcp.Idle():
		return l.l7.Rate()
	case l.l7.Idle():
		return l.tcp.Rate()
	default:
		return l.l7.Rate() + " + " + l.tcp.Rate()
	}
}

// Width returns a line's width in pixels. It grows with each power of ten of the rate, and a kilobyte of TCP traffic counts as a request.
func (l load) Width() float64 {
	rate := l.Total().PerSecond()
	if l.tcp.Seconds > 0 {
		rate = max(rate, float64(l.tcp.BytesSent+l.tcp.BytesReceived)/1000/l.tcp.Seconds)
	}
	step, _ := slices.BinarySearch([]float64{1, 10, 100, 1000}, rate)
	return []float64{0.9, 1.3, 1.9, 2.8, 4.2}[step]
}

// evaluate sets the figures and the state of a single connection.
func (e *mapEdge) evaluate(traffic *trafficFigures) {
	measured := e.From.Where == "" && traffic.coverage.Measures(telemetry.Pair{Caller: telemetry.Service{Name: e.From.Name}})
	if e.pair != nil {
		measured = traffic.coverage.Measures(*e.pair)
	}
	// A prepared query's traffic is reported for the service that it resolves to.
	e.Load.Measured = measured && (e.call == nil || !e.call.Query)
	if e.pair != nil && !traffic.Flow(e.pair.Figures).Idle() {
		e.Load, e.Latency = loadOf(traffic.Flow(e.pair.Figures)), e.pair.Figures
	}
	if e.State, e.Note = e.state(); e.State.Broken() {
		e.Broken = 1
	}
	switch {
	case e.Note != "":
	case e.Load.Total().Denied > 0 && e.State.Broken():
		e.Note = "also " + display.Percent(e.Load.Total().DeniedShare()) + " denied"
	case e.Load.Total().Denied > 0:
		e.Note = display.Percent(e.Load.Total().DeniedShare()) + " denied"
	case e.call == nil:
		e.Note = "seen, but not configured"
	case e.To.Exit != nil:
		e.Note = "through " + e.To.Exit.Name
	case e.call.Decision == "permissions" && !e.State.Broken(): // next to "failing", the note would read as the cause
		e.Note = "L7 intention"
	}
}

func (e *mapEdge) state() (state lineState, note string) {
	switch f := e.Load.Total(); {
	case e.To.Health.Missing():
		return lineFailing, e.To.Name + " is not registered"
	case e.call != nil && e.call.Denied():
		return lineDenied, "intentions deny it"
	case f.DeniedShare() >= minDeniedShare && f.Denied >= f.Failures():
		return lineDenied, display.Percent(f.DeniedShare()) + " denied"
	case e.To.Health.down():
		return lineFailing, e.To.Name + " is down"
	case e.call != nil && e.call.Outage != "":
		return lineFailing, e.call.Outage
	case e.fault != nil && !e.fault.denied && !f.Failing(): // it began so recently that the last minute still looks better
		return lineFailing, display.Percent(e.fault.share) + " errors now"
	case f.Failing():
		return lineFailing, ""
	case f.Degraded():
		return lineDegraded, ""
	case !f.Idle():
		return lineFlowing, ""
	case e.Load.Measured:
		return lineIdle, ""
	default:
		return lineUnmeasured, ""
	}
}

// count adds a connection to the node's figures. A denial is not a fault of the service, and neither is a failed call that it makes,
// unless it is a gateway, which returns the error to its client.
func (n *mapNode) count(e *mapEdge) {
	n.Load.add(e.Load)
	responds := n == e.To || n.Health != nil && n.Health.IsGateway()
	if responds && e.State != lineDenied && e.State.Broken() && e.Load.Total().Failures() > 0 {
		n.errors = max(n.errors, e.State)
	}
}

// Status combines health checks and errors, so a service that responds with errors is never passing. It is empty if nothing is known.
// A group has the worst status of its members.
func (n *mapNode) Status() string {
	status := n.Health.Status()
	worsen := func(other string) {
		if other != "" && (status == "" || servicehealth.Badness(other) < servicehealth.Badness(status)) {
			status = other
		}
	}
	for _, member := range n.Members {
		worsen(member.Status())
	}
	if n.errors == lineFailing && n.Load.Total().Failing() {
		worsen(wire.HealthCritical)
	} else if n.errors.Broken() {
		worsen(wire.HealthWarning)
	}
	return status
}

func (n *mapNode) troubled() bool {
	status := n.Status()
	return status == wire.HealthCritical || status == wire.HealthWarning
}

// Figure returns the number on the box: a group's size, or what is wrong with a service.
func (n *mapNode) Figure() string {
	switch {
	case n.Members != nil:
		return fmt.Sprint(len(n.Members))
	case n.errors.Broken() && !n.Health.down():
		return display.Percent(n.Load.Total().ErrorShare())
	case n.troubled():
		return fmt.Sprintf("%d/%d", n.Health.Good(), n.Health.Instances)
	default:
		return ""
	}
}

// Summary describes the node in one line, for its tooltip and for screen readers.
func (n *mapNode) Summary() string {
	var parts []string
	switch {
	case n.Members != nil:
		parts = append(parts, count(len(n.Members), "service"))
		if troubled := slices.DeleteFunc(slices.Clone(n.Members), func(m *mapNode) bool { return !m.troubled() }); len(troubled) > 0 {
			parts = append(parts, fmt.Sprint(len(troubled), " with problems"))
		}
	case n.Health.Status() != "":
		parts = append(parts, n.Health.KindText(), fmt.Sprintf("%d of %d healthy", n.Health.Good(), n.Health.Instances))
	}
	if parts = append(parts, n.Where); n.Exit != nil {
		parts = append(parts, "behind "+n.Exit.Name)
	}
	if !n.isExit() {
		parts = append(parts, n.Load.Rate())
	}
	if n.errors.Broken() {
		parts = append(parts, display.Percent(n.Load.Total().ErrorShare())+" errors")
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ", ")
}

// Subtitle returns the second line of a large box.
func (n *mapNode) Subtitle() string {
	switch {
	case n.isExit():
		return n.Health.KindText()
	case n.Where != "":
		return n.Where
	default:
		return n.Load.Rate()
	}
}
