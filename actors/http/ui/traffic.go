package ui

import (
	"errors"
	"net/http"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// trafficRefresh is how often an open page reads the traffic figures.
	trafficRefresh = 2 * time.Second
	// trafficTimeout is how long a page waits for the figures before it is shown without them.
	trafficTimeout = 2 * time.Second
)

// trafficFigures is the measured traffic, or the reason why it is unavailable. In that case, the Summary is empty.
type trafficFigures struct {
	telemetry.Summary
	Hidden     trafficrpc.Hidden
	Unmeasured string // a sentence that follows "Not measured."; empty if the figures were read

	coverage display.Coverage
}

// traffic reads the figures of the last window, for one service's pairs or, if service is empty, for the whole mesh.
func (r *pageRequest) traffic(service string, window time.Duration, series bool) *trafficFigures {
	var params []string
	if service != "" {
		params = append(params, "service", service)
	}
	if series {
		params = append(params, "series", "")
	}
	return r.readTraffic(window, params...)
}

// failingTraffic reads only the pairs with errors or denials, which is much cheaper in a large mesh. It has no coverage.
func (r *pageRequest) failingTraffic(window time.Duration) *trafficFigures {
	return r.readTraffic(window, "failing", "")
}

// readTraffic reads the traffic route. It never fails the page, and makes a live page poll.
func (r *pageRequest) readTraffic(window time.Duration, params ...string) *trafficFigures {
	if r.until.IsZero() {
		r.until = time.Now().Add(trafficTimeout)
		defer func() {
			if r.leader != leaderLost { // losing the leader sets a deadline for the whole page
				r.until = time.Time{}
			}
		}()
	}
	params = append(params, "window", window.String())
	t, poll := &trafficFigures{}, trafficRefresh
	var got trafficrpc.Traffic
	if err := r.glance(&got, "/v1/connect/traffic", params...); err == nil {
		t.Summary, t.Hidden = got.Summary, got.Hidden
	} else {
		var permanent bool
		if t.Unmeasured, permanent = whyUnmeasured(err); permanent {
			poll = maxWait
		}
	}
	if r.every == 0 || poll < r.every {
		r.refresh(poll)
	}
	t.coverage = display.NewCoverage(t.Coverage)
	return t
}

// whyUnmeasured explains an error from the traffic route, and reports whether it will last until an operator changes something.
func whyUnmeasured(err error) (reason string, permanent bool) {
	var e *apiError
	if notFound(err) || wire.IsUnknownMethod(err) || errors.As(err, &e) && e.status == http.StatusNotImplemented {
		return "The leader runs HashiCorp Consul, which does not collect traffic figures.", true
	}
	if errors.Is(err, errNoTraffic) {
		return "The service mesh is disabled on the leader: set connect.enabled on the servers.", true
	}
	p := explain(err)
	return p.Title + ". " + p.Text, p.Status == http.StatusForbidden
}

// Flow returns figures of this summary in a form that templates can format.
func (t *trafficFigures) Flow(f telemetry.Figures) display.Flow {
	return display.Flow{Figures: f, Seconds: t.Seconds}
}

// Measures reports that at least one of a local service's proxies reports.
func (t *trafficFigures) Measures(service string) bool { return t.coverage[service].Reporting > 0 }
