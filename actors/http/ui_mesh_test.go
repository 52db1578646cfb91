package http

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// BenchmarkMeshMap makes the map of a mesh. Each service has two instances with proxies, and calls two others.
func BenchmarkMeshMap(b *testing.B) {
	for _, services := range []int{200, 2000} {
		s := newTestAgent(b)
		s.cfg.UI.Path = "/ui/"
		a := s.api(b)
		for i := range 2 * services {
			n, status := i/2, "passing"
			if n%50 == 49 {
				status = "critical"
			}
			var upstreams []string
			for port, to := range []int{2*n + 1, 2*n + 2} {
				upstreams = append(upstreams, fmt.Sprintf(`{"DestinationName":"service-%d","LocalBindPort":%d}`, 1+(to-1)%(services-1), 9000+port))
			}
			s.register(b, a, fmt.Sprintf(`{"Node":"n%d","Address":"10.0.0.1","Service":{"ID":"s%d","Service":"service-%d"},
				"Check":{"CheckID":"s%[2]d","Name":"http","Status":%[4]q,"ServiceID":"s%[2]d"}}`, i%500, i, n, status))
			s.register(b, a, fmt.Sprintf(`{"Node":"n%d","Address":"10.0.0.1","Service":{"ID":"p%d","Service":"service-%d-proxy","Kind":"connect-proxy","Port":21000,
				"Proxy":{"DestinationServiceName":"service-%[3]d","DestinationServiceID":"s%[2]d","Upstreams":[%[4]s]}}}`, i%500, i, n, strings.Join(upstreams, ",")))
		}
		for _, page := range []string{"mesh", "mesh?service=service-7", "services/service-7/topology"} {
			b.Run(strconv.Itoa(services)+"/"+page, func(b *testing.B) {
				var size, turn int
				for b.Loop() {
					turn++ // a change, so that no answer is reused
					s.register(b, a, fmt.Sprintf(`{"Node":"n0","Address":"10.0.0.1","Service":{"Service":"other","Port":%d}}`, turn%60000))
					got := call(a, "GET", "/ui/dc1/"+page, "", "Accept-Encoding", "gzip")
					if size = got.Body.Len(); got.Code != http.StatusOK {
						b.Fatal(got.Code)
					}
				}
				b.ReportMetric(float64(size), "bytes")
			})
		}
	}
}
