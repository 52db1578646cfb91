package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// pools puts probes in place of both gossip pools. It returns a list of the requests to them.
func (c *scriptedServer) pools(t *testing.T) (asked *[]string) {
	asked = new([]string)
	sys := actortest.System(t)
	probe := func(pool messages.Pool) *actortest.Probe {
		return actortest.NewProbeFunc(t, sys, string(pool), func(ctx actor.Context) bool {
			switch msg := ctx.Message().(type) {
			case *messages.FireUserEvent:
				*asked = append(*asked, string(pool)+" fire "+msg.Name+" "+string(msg.Payload))
				msg.Answer(messages.Unit{})
			case *messages.ChangeKeyring:
				*asked = append(*asked, string(pool)+" "+string(msg.Verb)+" "+msg.Key.Reveal()+strings.Repeat("+", int(msg.RelayFactor)))
				var err error
				if msg.Key == "bad" {
					err = errors.New("1/1 nodes reported failure")
				}
				msg.Settle(messages.KeyringChanged{NumNodes: 1, Keys: map[string]int{"k": 1}, Messages: map[string]string{"a": string(pool)}}, err)
			}
			return true
		})
	}
	c.cfg.GossipLAN, c.cfg.GossipWAN = probe(messages.LAN).Address[messages.Gossip](sys), probe(messages.WAN).Address[messages.Gossip](sys)
	c.inv = dispatch.New(c.cfg)
	return asked
}

func TestEventFire(t *testing.T) {
	c := newScriptedServer(t)
	asked := c.pools(t)
	args := &wire.EventFireRequest{Name: "deploy", Payload: []byte("v2")}
	if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.EventFire, args, &wire.EventFireResponse{}); err != nil {
		t.Fatal(err)
	}
	if want := []string{"lan fire consul:event:deploy v2"}; !reflect.DeepEqual(*asked, want) {
		t.Errorf("asked for %q, want %q", *asked, want)
	}
}

func TestKeyringOperation(t *testing.T) {
	tests := []struct {
		name  string
		args  wire.KeyringRequest
		asked []string
		fails string // the error in each response
		err   string
	}{
		{"list", wire.KeyringRequest{Operation: "list"}, []string{"wan list ", "lan list "}, "", ""},
		{"list_local", wire.KeyringRequest{Operation: "list", LocalOnly: true}, []string{"lan list "}, "", ""},
		{"forwarded", wire.KeyringRequest{Operation: "use", Key: "k", Forwarded: true}, []string{"lan use k"}, "", ""},
		{"relayed", wire.KeyringRequest{Operation: "install", Key: "k", RelayFactor: 2}, []string{"wan install k++", "lan install k++"}, "", ""},
		{"failed", wire.KeyringRequest{Operation: "remove", Key: "bad"}, []string{"wan remove bad", "lan remove bad"}, "1/1 nodes reported failure", ""},
		{"local_change", wire.KeyringRequest{Operation: "use", Key: "k", LocalOnly: true}, nil, "", "LocalOnly can only be used for List operations"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := newScriptedServer(t)
			asked := c.pools(t)
			var reply wire.KeyringResponses
			err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.KeyringOperation, &tt.args, &reply)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("err = %v, want %s", err, tt.err)
				}
				return
			}
			if err != nil || !reflect.DeepEqual(*asked, tt.asked) || len(reply.Responses) != len(tt.asked) {
				t.Fatalf("asked for %q, got %d responses, %v; want %q", *asked, len(reply.Responses), err, tt.asked)
			}
			for i, r := range reply.Responses {
				wan := strings.HasPrefix(tt.asked[i], "wan")
				if r.WAN != wan || r.Datacenter != "dc1" || r.NumNodes != 1 || r.Keys["k"] != 1 || r.Error != tt.fails || len(r.Messages) != 1 {
					t.Errorf("response %d: %+v", i, r)
				}
			}
		})
	}
}

// TestKeyringOfOtherDatacenters sends an operation to the LAN pools of the other datacenters, all
// at the same time. The response for an unreachable datacenter has the error.
func TestKeyringOfOtherDatacenters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wan := messages.PoolView{}
		routes := messages.Routes{Servers: map[string][]messages.Server{}}
		for _, dc := range []string{"dc1", "dc2", "dc3", "dc4"} {
			wan.Members = append(wan.Members, messages.Member{Name: "s." + dc, Status: messages.MemberAlive, Tags: map[string]string{"dc": dc}})
			routes.Servers[dc] = []messages.Server{serverAt(dc, "10.0.0."+dc[2:]+":8300")}
		}
		var c callingAgent
		c.wan.Publish(&wan)
		c.routes.Publish(&routes)
		inv := dispatch.New(dispatch.Config{
			Datacenter: "dc1", View: state.NewStore().View, Status: &c.status, Routes: &c.routes, WAN: &c.wan,
			Call: func(_ context.Context, address, _ string, _ wire.Request, reply any) error {
				if address != "10.0.0.3:8300" {
					time.Sleep(5 * time.Second)
					return &dispatch.Unsent{Err: errors.New("no route to host")}
				}
				reply.(*wire.KeyringResponses).Responses = []*wire.KeyringResponse{{Datacenter: "dc3", NumNodes: 1}}
				return nil
			},
		})
		began := time.Now()
		var reply wire.KeyringResponses
		if err := dispatch.Do(t.Context(), inv.As(anonymous), dispatch.KeyringOperation, &wire.KeyringRequest{Operation: "use", Key: "k"}, &reply); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range reply.Responses {
			got = append(got, r.Datacenter+" "+r.Error)
		}
		const lost = "Remote DC has no server currently reachable: s-10.0.0.%[1]d:8300 (10.0.0.%[1]d:8300): no route to host"
		want := []string{got[0], "dc2 " + fmt.Sprintf(lost, 2), "dc3 ", "dc4 " + fmt.Sprintf(lost, 4)}
		if took := time.Since(began); !slices.Equal(got, want) || took != 5*time.Second {
			t.Errorf("%q after %v\nwant %q after 5s", got, took, want)
		}
	})
}

func TestCoordinateUpdate(t *testing.T) {
	c := newScriptedServer(t)
	c.lead("abc")
	update := func(coord *coordinate.Coordinate) error {
		return dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.CoordinateUpdate, &wire.CoordinateUpdateRequest{Node: "nobody", Coord: coord}, &struct{}{})
	}
	wrong := coordinate.NewCoordinate(coordinate.DefaultConfig())
	wrong.Height = math.NaN()
	for name, coord := range map[string]*coordinate.Coordinate{"none": nil, "not_a_number": wrong} {
		if err := update(coord); err == nil || !strings.Contains(err.Error(), "invalid coordinate") {
			t.Errorf("%s: err = %v", name, err)
		}
	}
	if err := update(coordinate.NewCoordinate(coordinate.DefaultConfig())); err != nil {
		t.Errorf("of an unknown node: %v, want no error", err)
	}
}
