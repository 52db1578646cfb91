package intentionaudit

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	dbFailover   = `{"Kind": "service-resolver", "Name": "db", "Failover": {"*": {"Targets": [{"Datacenter": "dc2"}, {"Service": "blue"}, {"Peer": "east"}]}}}`
	dbSplit      = `{"Kind": "service-splitter", "Name": "db", "Splits": [{"Weight": 100, "Service": "green"}]}`
	dbRoute      = `{"Kind": "service-router", "Name": "db", "Routes": [{"Match": {"HTTP": {"PathPrefix": "/x"}}, "Destination": {"Service": "blue"}}]}`
	dbRouteAll   = `{"Kind": "service-router", "Name": "db", "Routes": [{"Destination": {"Service": "blue"}}, {"Destination": {"Service": "green"}}]}`
	blueRedirect = `{"Kind": "service-resolver", "Name": "blue", "Redirect": {"Service": "GREEN"}}`
	ordersSplit  = `{"Kind": "service-splitter", "Name": "orders", "Splits": [{"Weight": 99, "Service": "blue"}, {"Weight": 1, "Service": "green"}, {"Service": "db"}]}`
	ordersRoute  = `{"Kind": "service-router", "Name": "orders", "Routes": [{"Match": {"HTTP": {"PathPrefix": "/x"}}, "Destination": {"Service": "blue"}}]}`
	ordersInPeer = `{"Kind": "service-resolver", "Name": "orders", "Redirect": {"Service": "shop", "Peer": "east"}}`
)

// routedInput adds config entries, one a line, and the healthy services blue and green. The upstreams belong to the first pair's
// caller, and are also exported to the peer east. Without upstreams, web is transparent.
func routedInput(t *testing.T, entries, upstreams, intentions, pairs string) Input {
	t.Helper()
	in := input(intentions, pairs)
	in.Mesh.Services = append(in.Mesh.Services, &wire.MeshService{Name: "blue", Instances: 1}, &wire.MeshService{Name: "green", Instances: 1})
	in.Mesh.Services[0].Transparent, in.Mesh.Services[1].Instances = upstreams == "", 1
	for name := range strings.FieldsSeq(upstreams) {
		for _, s := range in.Mesh.Services {
			if strings.HasPrefix(pairs, s.Name+">") {
				s.Calls = append(s.Calls, &wire.MeshCall{To: name})
			}
		}
		in.Exported.Services = append(in.Exported.Services, api.ExportedService{Name: name, Consumers: []api.ServiceConsumer{{Peer: "east"}}})
	}
	var err error
	in.Routing, err = ReadRouting(func(path string, into any) error {
		var list []string
		for e := range strings.Lines(entries) {
			if strings.Contains(e, strings.TrimPrefix(path, "/v1/config/")) {
				list = append(list, e)
			}
		}
		return json.Unmarshal([]byte("["+strings.Join(list, ",")+"]"), into)
	})
	if err != nil {
		t.Fatal(err)
	}
	return in
}

func TestRunFollowsChains(t *testing.T) {
	const both = "missing web => blue; missing web => db"
	dbDown := func(in *Input) { in.Mesh.Services[1].Critical = 1 }
	dbGone := func(in *Input) { in.Mesh.Services[1].Instances, in.Mesh.Services[1].Proxied = 0, false }
	firstFailed := func(in *Input) { in.Traffic.Pairs[0].LastAllowed = time.Time{} }
	namedPort := func(in *Input) {
		in.Mesh.Services[0].Calls = []*wire.MeshCall{{To: "green", Via: "db", NamedPort: true}}
	}
	native := func(in *Input) { in.Traffic.Coverage[0] = telemetry.Coverage{} }
	for name, tt := range map[string]struct {
		entries, upstreams, intentions, pairs, want string
		change                                      func(*Input)
	}{
		"failover":               {dbFailover, "db", "", "web>db", both, nil},
		"transparent failover":   {dbFailover, "", "", "web>db", both, nil},
		"failover of a gateway":  {dbFailover, "db", "", "ingress>db", "missing ingress => blue; missing ingress => db", nil},
		"failover of an export":  {dbFailover, "db", "", "peer:east/a>db", "missing peer:east/a => blue; missing peer:east/a => db", nil},
		"terminating gateway":    {dbFailover, "db", "", "egress>db=caller", "", nil},
		"redirected failover":    {dbFailover + "\n" + blueRedirect, "db", "", "web>db", "missing web => db; missing web => green", nil},
		"failback":               {dbFailover, "db", "", "web>blue", both, dbGone},
		"transparent failback":   {dbFailover, "", "", "web>blue", both, dbDown},
		"failback after errors":  {dbFailover, "db", "", "web>db=caller web>blue", both, firstFailed},
		"failback from a peer":   {dbFailover, "db", "", "web>db=imported", both, nil},
		"failover beyond dc2":    {dbFailover, "db", "", "web>db=remote", both + "?", nil},
		"rare route":             {dbRoute, "db", "", "web>db", both, nil},
		"unreachable routes":     {dbRouteAll, "db", "", "web>blue", "missing web => blue", nil},
		"TCP upstream":           {dbSplit + "\n" + dbFailover, "db", "", "web>db", both + "; idle web => green", nil},
		"declared splitter":      {ordersSplit, "orders", "", "web>blue", "missing web => blue; missing web => green; idle web => db", nil},
		"virtual splitter":       {ordersSplit, "", "", "web>blue", "missing web => blue; missing web => green; missing web => orders; idle web => db", nil},
		"declared router":        {ordersRoute, "orders", "", "web>blue", "missing web => blue", nil},
		"virtual router":         {ordersRoute, "", "", "web>blue", "missing web => blue; missing web => orders", nil},
		"virtual name of a peer": {ordersInPeer, "", "", "web>shop=imported", "missing web => orders", nil},
		"redirected service":     {blueRedirect, "", "", "web>green", "missing web => blue; missing web => green", nil},
		"idle named port":        {dbSplit, "db", "", "web>green", "missing web => green; idle web => db", namedPort},
		"idle upstream":          {dbFailover, "db", "", "web>green", "missing web => green; idle web => blue; idle web => db", nil},
		"attempts only":          {dbFailover, "db", "", "web>db=caller", "review web => db; idle web => blue", firstFailed},
		"denied target":          {dbFailover, "db", "*>blue=deny", "web>db", "missing web => db; denied web => blue", nil},
		"denied caller":          {dbFailover, "", "web>db=deny", "web>db", "denied web => db", nil},
		"denied name":            {ordersSplit, "", "web>orders=deny", "web>blue", "missing web => blue", nil},
		"target with L7 rules":   {dbFailover, "db", "web>blue=l7 web>db=allow", "web>db", "review web => blue", nil},
		"target with a JWT":      {dbFailover, "db", "a>blue=jwt", "web>db a>blue", "missing web => db; review web => blue", nil},
		"another's chain":        {ordersSplit, "blue", "", "web>blue", "missing web => blue", nil},
		"a neighbour's route":    {dbRoute, "", "", "web>blue", "missing web => blue; review web => db", nil},
		"a neighbour's failover": {dbFailover, "db blue", "", "web>blue", "missing web => blue; review web => db", nil},
		"Connect-native":         {ordersSplit, "", "", "web>blue", "missing web => blue", native},
	} {
		in := routedInput(t, tt.entries, tt.upstreams, tt.intentions, tt.pairs)
		if tt.change != nil {
			tt.change(&in)
		}
		report, store := Run(in), storeOf(tt.intentions)
		if got := outline(report); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
		Write(store, Connections(report.Missing))
		in.Intentions = store.intentions()
		if again := Run(in); len(again.Missing)+len(again.Unused)+len(again.NoData) > 0 {
			t.Errorf("%s: after writing, the audit finds %s", name, outline(again))
		}
	}
}

func TestRunExplainsChains(t *testing.T) {
	const broken = `{"Kind": "service-resolver", "Name": "old", "Redirect": {"Service": "hidden", "ServiceSubset": "v1"}}`
	in := routedInput(t, dbFailover+"\n"+blueRedirect+"\n"+broken, "db", "", "web>db")
	in.Mesh.Services[0].HiddenCalls = 1
	r := Run(in)
	text := strings.Join(append(r.Warnings, r.Missing[len(r.Missing)-1].Note, r.Conclusion()), "\n")
	for _, want := range []string{
		"failover target of db (service-resolver/db, service-resolver/blue)", "config entries of db, not from traffic", "web => peer:east/db.",
		"targets of old are unknown", "upstreams of web.", ": db, green.", "1 seen connection, and 1 connection that routing needs",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from\n%s", want, text)
		}
	}
	if _, err := ReadRouting(func(string, any) error { return errors.ErrUnsupported }); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a failed read returns %v", err)
	}
}
