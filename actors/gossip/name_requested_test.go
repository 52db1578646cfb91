package gossip

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// TestNamesOfTerminatedMembers silences all members but one, whose own probes then need more than a minute to reach them all.
func TestNamesOfTerminatedMembers(t *testing.T) {
	const members = 12
	inVirtualTime(t, 1+members, func(t *testing.T, at []*memTransport) {
		leader := start(t, configOn(at[0], "leader", "consul"))
		var networks []*pausableNetwork
		for i, on := range at[1:] {
			networks = append(networks, newPausableNetwork(on))
			start(t, configOn(networks[i], fmt.Sprint("m", i), "node")).join(t, leader)
		}
		time.Sleep(time.Minute)
		for _, n := range networks {
			n.pause()
		}
		time.Sleep(3 * time.Second) // until the first probe has failed
		for i := range members {
			leader.actor.Tell(&messages.NameRequested{Node: fmt.Sprint("m", i)})
		}
		requested := time.Now()
		_, unconfirmed := suspicion(1 + members)
		for i := range members {
			leader.awaitFailed(t, fmt.Sprint("m", i), requested, unconfirmed)
		}
	})
}

// TestNameOfRunningMember asks for the name of a member that must keep it.
func TestNameOfRunningMember(t *testing.T) {
	for name, tc := range map[string]struct {
		noUDP, noTCP bool // from the leader to the member
		othersDie    bool // which slows the leader's probes
	}{
		"reachable":                   {othersDie: true},
		"only_over_TCP":               {noUDP: true, othersDie: true},
		"only_over_UDP":               {noTCP: true, othersDie: true},
		"only_through_another_member": {noUDP: true, noTCP: true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 7, func(t *testing.T, at []*memTransport) {
				path := &cutPath{network: at[0], to: at[1].addr().String()}
				core, logs := observer.New(zap.InfoLevel)
				cfg := configOn(path, "leader", "consul")
				cfg.Logger = zap.New(core)
				leader := start(t, cfg)
				start(t, configOn(at[1], "holder", "node")).join(t, leader)
				var others []*pausableNetwork
				for i, on := range at[2:] {
					others = append(others, newPausableNetwork(on))
					start(t, configOn(others[i], fmt.Sprint("m", i), "node")).join(t, leader)
				}
				time.Sleep(time.Minute)
				if tc.othersDie {
					for _, n := range others {
						n.pause()
					}
				}
				path.noUDP.Store(tc.noUDP)
				path.noTCP.Store(tc.noTCP)
				for range tier.Size(40, 120) {
					for _, node := range []string{"holder", "leader", "unknown"} {
						leader.actor.Tell(&messages.NameRequested{Node: node})
					}
					time.Sleep(time.Second)
					synctest.Wait()
					if status := leader.status("holder"); status != messages.MemberAlive {
						t.Fatalf("the holder is %s", status)
					}
				}
				if suspicions := logs.FilterMessageSnippet("suspecting it"); suspicions.Len() > 0 {
					t.Errorf("suspicions: %v", suspicions.All())
				}
			})
		})
	}
}

// cutPath drops the traffic to one address.
type cutPath struct {
	network
	to           string
	noUDP, noTCP atomic.Bool
}

func (c *cutPath) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if a.Addr == c.to && c.noUDP.Load() {
		return time.Now(), nil
	}
	return c.network.WriteToAddress(b, a)
}

func (c *cutPath) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if a.Addr == c.to && c.noTCP.Load() {
		time.Sleep(timeout)
		return nil, os.ErrDeadlineExceeded
	}
	return c.network.DialAddressTimeout(a, timeout)
}
