package definition

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestSidecarPorts(t *testing.T) {
	for _, c := range []struct {
		proxy       string
		port, named int
		err         string
	}{
		{proxy: `{}`, port: 80, named: 2},
		{proxy: `{"local_service_port":90}`, port: 90},
		{proxy: `{"local_service_ports":[{"name":"metrics","port":90,"default":true}]}`, port: 90, named: 1},
		{proxy: `{"local_service_ports":[{"name":"metrics","port":90}]}`, err: "Proxy.LocalServicePorts: exactly one of the Ports must be marked as Default"},
		{proxy: `{"upstreams":[{"destination_name":"db","destination_port":"a,b","local_bind_port":1}]}`, err: `port "a,b" must be a port name`},
		{proxy: `{"upstreams":[{"destination_name":"db","destination_port":"a","destination_peer":"p","local_bind_port":1}]}`, err: "offer only the default port"},
	} {
		var d wire.ServiceDefinition
		body := `{"name":"web","ports":[{"name":"http","port":80,"default":true},{"name":"metrics","port":90}],"connect":{"sidecar_service":{"proxy":` + c.proxy + `}}}`
		if err := json.Unmarshal([]byte(body), &d); err != nil {
			t.Fatal(err)
		}
		r, err := Service(&d)
		if err != nil || c.err != "" {
			if err == nil || c.err == "" || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: the error is %v, want %q", c.proxy, err, c.err)
			}
			continue
		}
		if p := r.Sidecar.Service.Proxy; p.LocalServicePort != c.port || len(p.LocalServicePorts) != c.named {
			t.Errorf("%s: the sidecar serves %d and %v", c.proxy, p.LocalServicePort, p.LocalServicePorts)
		}
	}
}
