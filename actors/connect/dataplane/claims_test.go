package dataplane

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

func planOn(host *proxy.Machine) *activePlan {
	return &activePlan{Plan: &traffic.Plan{Snapshot: &proxy.Snapshot{Service: &wire.NodeService{ID: "batch", Service: "batch"}, Host: host}}}
}

func TestOlderClaims(t *testing.T) {
	const loopback = "127.0.0.1"
	at := func(role portclaim.Role, host string) portclaim.Use {
		return portclaim.Use{Role: role, Host: host, Port: 9191}
	}
	web := func(u portclaim.Use) portclaim.Claim { return portclaim.Claim{Use: u, ID: "web", Service: "web"} }
	listens, forwards := at(portclaim.Listens, loopback), at(portclaim.Forwards, loopback)
	for name, tt := range map[string]struct {
		first             portclaim.Claim
		later             portclaim.Use
		exclusive, denied bool
	}{
		"same listener":        {first: web(listens), later: listens, denied: true},
		"wildcard":             {first: web(listens), later: at(portclaim.Listens, "::"), denied: true},
		"mapped address":       {first: web(listens), later: at(portclaim.Listens, "::ffff:127.0.0.1"), denied: true},
		"zone":                 {first: web(listens), later: at(portclaim.Forwards, "127.0.0.1%lo"), denied: true},
		"metrics service":      {first: web(at(portclaim.Advertises, loopback)), later: listens},
		"registered port":      {first: web(at(portclaim.Advertises, loopback)), later: listens, exclusive: true, denied: true},
		"host name":            {first: web(listens), later: at(portclaim.Listens, "name"), denied: true},
		"different address":    {first: web(listens), later: at(portclaim.Listens, "127.0.0.2")},
		"application's port":   {first: web(forwards), later: listens, denied: true},
		"borrowed upstream":    {first: web(listens), later: forwards, denied: true},
		"extension's target":   {first: web(listens), later: at(portclaim.Calls, "localhost"), denied: true},
		"shared authorizer":    {first: web(forwards), later: at(portclaim.Calls, loopback), exclusive: true},
		"shared application":   {first: web(forwards), later: forwards},
		"exclusive target":     {first: web(forwards), later: forwards, exclusive: true, denied: true},
		"same token":           {first: portclaim.Claim{Use: forwards, ID: "web", Service: "web", SameToken: true}, later: forwards, exclusive: true},
		"agent's port":         {first: portclaim.Claim{Use: listens}, later: listens, denied: true},
		"agent as application": {first: portclaim.Claim{Use: listens}, later: forwards},
		"socket":               {first: web(portclaim.Use{Role: portclaim.Forwards, Host: "a/s"}), later: portclaim.Use{Role: portclaim.Forwards, Host: "./a//s"}, denied: true},
	} {
		own := portclaim.Claim{Use: tt.later, ID: "batch", Service: "batch"}
		plan := planOn(&proxy.Machine{ExclusiveTargets: tt.exclusive, Claims: map[string][]portclaim.Claim{own.Key(): {tt.first, own}}})
		if got := plan.olderClaims(own.Use, own.Host); (got != nil) != tt.denied {
			t.Errorf("%s: excluded by %v", name, got)
		}
		plan.Host.Claims[own.Key()] = []portclaim.Claim{own, tt.first}
		if got := plan.olderClaims(own.Use, own.Host); got != nil {
			t.Errorf("%s: the owner is excluded by %v", name, got)
		}
	}
}

func TestAllowedAccessLogs(t *testing.T) {
	data, other := t.TempDir(), t.TempDir()
	if err := os.Symlink(data, filepath.Join(other, "link")); err != nil {
		t.Fatal(err)
	}
	file := func(path, format string) wire.AccessLogsConfig {
		return wire.AccessLogsConfig{Enabled: true, Type: "file", Path: filepath.Join(other, path), TextFormat: format}
	}
	plan := planOn(&proxy.Machine{DataDir: data, AccessLogs: file("all", "")})
	for _, tt := range []struct {
		wanted          wire.AccessLogsConfig
		shared, allowed bool
	}{
		{file("all", ""), true, true},
		{file("all", "forged"), true, false},
		{file("own", ""), true, false},
		{file("own", ""), false, true},
		{file("link/node-id", ""), false, false},
	} {
		want := plan.Host.AccessLogs
		if plan.Service.Proxy.AccessLogs = tt.wanted; tt.allowed {
			want = tt.wanted
		}
		if got, err := plan.allowedAccessLogs(tt.shared); got != want || (err == nil) != tt.allowed {
			t.Errorf("%+v: got %+v, %v", tt, got, err)
		}
	}
}
