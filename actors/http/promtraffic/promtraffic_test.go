package promtraffic

import (
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
)

// fake is a Prometheus that returns a status and a body.
type fake func(*http.Request) (int, string)

func (f fake) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := f(r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// resultOf returns a response with rows of the form "CALLER CALLEE SUBSET FIGURE VALUE". A dash is an empty label.
func resultOf(rows ...string) string {
	for i, r := range rows {
		f := strings.Split(strings.ReplaceAll(r, "-", ""), " ")
		rows[i] = fmt.Sprintf(`{"metric": {"consul_source_service": %q, "consul_destination_service": %q, "consul_destination_datacenter": "dc1",
			"consul_destination_service_subset": %q, "figure": %q}, "value": [%[6]d, %[5]q], "values": [[%[6]d, %[5]q]]}`, f[0], f[1], f[2], f[3], f[4], time.Now().Unix())
	}
	return `{"status": "success", "data": {"result": [` + strings.Join(rows, ",") + `]}}`
}

func named(name string) telemetry.Service { return telemetry.Service{Name: name} }

// complete returns a summary in which only web reports, completed by a client.
func complete(t *testing.T, c *Client, service string) *telemetry.Summary {
	now := time.Now()
	s := &telemetry.Summary{
		Now: now, Seconds: 60, Pairs: []telemetry.Pair{
			{Caller: named("old"), Callee: named("Web"), Source: telemetry.SourceCallee, Figures: telemetry.Figures{Counts: telemetry.Counts{Connections: 1}}},
		},
		Coverage: []telemetry.Coverage{{Service: "old", Proxies: 1}, {Service: "unscraped", Proxies: 1}, {Service: "web", Proxies: 1, Reporting: 1}},
	}
	if service != "" {
		s.Pairs = append(s.Pairs, telemetry.Pair{Caller: named("old"), Callee: named("db"), Source: telemetry.SourceCaller}) // idle
		s.Outbound = &telemetry.Total{Series: []telemetry.Point{{Time: now.Add(-time.Minute), Seconds: 10}, {Time: now.Add(-10 * time.Second), Seconds: 10}}}
	}
	c.Complete(t.Context(), s, Request{
		Server:     messages.MetricsProxy{BaseURL: "http://user:hush@prometheus.test/base", Headers: map[string]string{"X-Tenant": "seven"}},
		Datacenter: "dc1", Resolvers: resolvers, Service: service, Series: service != "", Sees: func(s telemetry.Service) bool { return s.Name != "secret" },
	})
	return s
}

func clientOf(t *testing.T, f fake) *Client { return New(t.Context(), &http.Client{Transport: f}) }

func TestReportsHiddenPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clientOf(t, func(*http.Request) (int, string) {
			return http.StatusOK, resultOf("old secret - responses 9", "old secret - server_errors 9")
		})
		s, hidden := &telemetry.Summary{Seconds: 60, Coverage: []telemetry.Coverage{{Service: "old", Proxies: 1}}}, ""
		c.Complete(t.Context(), s, Request{
			Server: messages.MetricsProxy{BaseURL: "http://prometheus.test"}, Datacenter: "dc1", Resolvers: resolvers,
			Sees: func(s telemetry.Service) bool { return s.Name != "secret" },
			Hide: func(caller, callee telemetry.Service, failing bool) {
				hidden = fmt.Sprint(caller.Name, ">", callee.Name, " ", failing)
			},
		})
		if len(s.Pairs) > 0 || hidden != "old>secret true" {
			t.Errorf("got the pairs %+v, and %q as hidden", s.Pairs, hidden)
		}
	})
}

func TestAddsOnlyMissingAndVisiblePairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := complete(t, clientOf(t, func(r *http.Request) (int, string) {
			if !strings.HasPrefix(r.URL.Path, "/base/api/v1/query") || r.Header.Get("X-Tenant") != "seven" {
				return http.StatusNotFound, ""
			}
			return http.StatusOK, resultOf(
				"old - - scraped 1", "old api v1 http 9", "old api v1 responses 2", "old api v1 connections 1", "old api v1 0.5 7", "old api v2 http 9", "old api v2 responses 1",
				"old api v2 server_errors 0.5", "old api v2 grpc_errors 1", "old api v2 0.5 90", "old api - 0.5 8", "old api - 0.95 NaN", "old db - open 1", "old db - sent 2",
				"old idle - http 9", "old idle - open 1", "old web - open 1", "old secret - open 1", "web api - open 1", "secret api - open 1")
		}), "old")
		var got []string
		for _, p := range s.Pairs {
			got = append(got, fmt.Sprint(p.Callee.Name, " ", p.Source, " ", p.Figures))
			for _, subset := range p.Subsets {
				got = append(got, fmt.Sprint(subset.Name, " ", subset.Figures, " ", subset.Series[0].Requests, subset.Series[1].Requests))
			}
		}
		want := []string{
			"Web callee {{0 0 1 0 0 0 0} 0 0 0}",
			"api prometheus {{180 60 0 0 0 0 0} 8 0 0}", "v1 {{120 0 0 0 0 0 0} 7 0 0} 0 20", "v2 {{60 60 0 0 0 0 0} 90 0 0} 0 10",
			"db prometheus {{0 0 0 0 120 0 0} 0 0 0}",
		}
		if !reflect.DeepEqual(got, want) || s.PrometheusError != "" {
			t.Errorf("got %q, %s\nwant %q", got, s.PrometheusError, want)
		}
		if c := s.Coverage; !c[0].Prometheus || c[1].Prometheus || c[2].Prometheus || s.Outbound.Requests != 180 || s.Outbound.Series[1].Requests != 30 {
			t.Errorf("the coverage is %+v, and the total %+v", c, s.Outbound)
		}
	})
}

func TestNamesAreEscaped(t *testing.T) {
	q := selection{datacenter: "dc1", callers: anyOf([]string{"a.b", `c"}`}), service: "d\"}\n\\"}.promQL(time.Minute, time.Second)
	for _, want := range []string{`consul_source_service=~"a\\.b|c\"\\}"`, `consul_source_service="d\"}\n\\"`} {
		if !strings.Contains(q, want) {
			t.Errorf("the query lacks %s: %s", want, q)
		}
	}
}

func TestFailuresAreStatedInTheSummary(t *testing.T) {
	for want, prometheus := range map[string]fake{
		"status 503": func(*http.Request) (int, string) { return http.StatusServiceUnavailable, "hush" },
		"not a query result": func(*http.Request) (int, string) {
			return http.StatusOK, `{"status": "success", "data": {"result": [{}]}}`
		},
		"larger than 8 MiB": func(*http.Request) (int, string) { return http.StatusOK, strings.Repeat(" ", maxResponse+1) },
		"deadline exceeded": func(r *http.Request) (int, string) { <-r.Context().Done(); return 0, "" },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clientOf(t, prometheus)
			complete(t, c, "")
			time.Sleep(queryTimeout - time.Millisecond)
			synctest.Wait()
			if s := complete(t, c, ""); !strings.Contains(s.PrometheusError, want) || strings.Contains(s.PrometheusError, "hush") || len(s.Pairs) != 1 || s.Coverage[0].Prometheus {
				t.Errorf("got %+v, want an error with %q", s, want)
			}
		})
	}
}

func TestSlowQueriesAreSharedAndCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries atomic.Int32
		c := clientOf(t, func(*http.Request) (int, string) {
			queries.Add(1)
			time.Sleep(3 * maxWait)
			return http.StatusOK, resultOf("old db - open 1")
		})
		for i, step := range []struct {
			after          time.Duration
			pairs, queries int
		}{{0, 1, 1}, {0, 1, 1}, {2 * maxWait, 2, 1}, {freshFor, 2, 2}, {2 * usableFor, 1, 3}} {
			time.Sleep(step.after)
			s := complete(t, c, "")
			synctest.Wait()
			if len(s.Pairs) != step.pairs || int(queries.Load()) != step.queries || (s.PrometheusError == "") != (step.pairs == 2) {
				t.Errorf("step %d: %d pairs after %d queries: %s", i, len(s.Pairs), queries.Load(), s.PrometheusError)
			}
		}
		for i := range 2 * maxCached {
			complete(t, c, fmt.Sprint("service", i))
			time.Sleep(3 * maxWait)
			synctest.Wait()
		}
		if len(c.cache) != maxCached {
			t.Errorf("the cache has %d results", len(c.cache))
		}
	})
}
