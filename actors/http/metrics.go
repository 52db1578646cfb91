package http

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// agentMetrics answers with the metrics of the agent, as JSON or in the format of Prometheus.
func agentMetrics(r *request) (*answer, error) {
	if !wantsPrometheus(r) {
		interval, err := r.api.cfg.Metrics.DisplayMetrics(r.out, r.Request)
		if err != nil {
			return nil, err
		}
		return jsonAnswer(interval), nil
	}
	exporter := r.api.cfg.Metrics.Prometheus()
	if exporter == nil {
		const why = "Prometheus is not enabled since its retention time is not positive"
		return &answer{
			status: http.StatusUnsupportedMediaType,
			text:   why,
			header: http.Header{"X-Consul-Reason": {why}},
		}, nil
	}
	body, contentType := exporter(r.Request)
	return &answer{raw: &raw{contentType, body}, header: http.Header{"Vary": {"Accept-Encoding", "Accept"}}}, nil
}

// counted counts the calls, successes and errors of a handler.
func counted(name string, h handler) handler {
	type counters struct {
		node                 string
		called, failed, done metric.Counter
	}
	var kept atomic.Pointer[counters] // the routes are built before the node's name is known
	return func(r *request) (*answer, error) {
		c := kept.Load()
		if node := r.api.cfg.Facts.NodeName; c == nil || c.node != node {
			of := func(c metric.Counter) metric.Counter { return c.With(node).Kept() }
			c = &counters{node, of(metric.APICalled(name)), of(metric.APIFailed(name)), of(metric.APISucceeded(name))}
			kept.Store(c)
		}
		c.called.Add(1)
		ans, err := h(r)
		if err != nil {
			c.failed.Add(1)
		} else {
			c.done.Add(1)
		}
		return ans, err
	}
}

// agentMetricsStream sends the metrics of each interval as a line of JSON when the interval ends,
// until the client closes the connection or the agent leaves.
func agentMetricsStream(r *request) (*answer, error) {
	return &answer{
		header: http.Header{"Content-Type": {typeJSON}},
		stream: func(w http.ResponseWriter) {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(r.api.draining, cancel)()
			s := &metricsStream{out: w, control: http.NewResponseController(w), writeTimeout: r.api.cfg.Limits.WriteTimeout}
			defer func() { _ = s.control.SetWriteDeadline(time.Time{}) }() // an error means that the connection is closed
			w.WriteHeader(http.StatusOK)
			if s.control.Flush() == nil { // send the headers now, because the first line comes later
				r.api.cfg.Metrics.Stream(ctx, s)
			}
		},
	}, nil
}

// metricsStream writes each value as a line of JSON and flushes it.
type metricsStream struct {
	out          http.ResponseWriter
	control      *http.ResponseController
	writeTimeout time.Duration // for each value
}

// Encode implements metrics.Encoder.
func (s *metricsStream) Encode(v any) error {
	_ = s.control.SetWriteDeadline(time.Now().Add(s.writeTimeout)) // if this fails, the write fails, too
	if err := json.NewEncoder(s.out).Encode(v); err != nil {
		return err
	}
	return s.control.Flush()
}

// wantsPrometheus reports whether ?format or the Accept header asks for the format of Prometheus.
func wantsPrometheus(r *request) bool {
	if r.param("format") == "prometheus" {
		return true
	}
	for accepted := range strings.SplitSeq(r.Header.Get("Accept"), ",") {
		kind, params, _ := strings.Cut(strings.ToLower(accepted), ";")
		switch strings.TrimSpace(kind) {
		case "application/openmetrics-text":
			return true
		case "text/plain":
			for param := range strings.SplitSeq(params, ";") {
				switch strings.TrimSpace(param) {
				case "version=0.0.4", "version=0.4.0": // the first is what Prometheus sends, the second what Consul expects
					return true
				}
			}
		}
	}
	return false
}
