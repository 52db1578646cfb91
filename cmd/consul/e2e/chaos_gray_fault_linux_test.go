package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// injector breaks a victim's machine. repair ends the fault, and reports whether there is evidence that it took effect.
type injector func(g *gray, victim *grayNode) (repair func() (proven bool))

var grayRoles = []string{"leader", "follower", "client"}

// grayFaults are the rows of TestGrayMatrix.
var grayFaults = []struct {
	name        string
	inject      injector
	serversOnly bool     // client agents do not have the port
	gossip      bool     // does not apply to etcd
	unlisted    []string // the roles in which the status need not name the victim
}{
	{name: "hung-disk", inject: delaySyncs(func() time.Duration { return time.Hour }), unlisted: []string{"client"}},
	{name: "slow-disk", inject: slowDisk, unlisted: []string{"client"}},
	{name: "full-disk", inject: exhaust(unix.RLIMIT_FSIZE, unix.EFBIG), unlisted: []string{"client"}},
	{name: "rpc-in", inject: blockPorts(inbound, serverPort), serversOnly: true},
	{name: "rpc-out", inject: blockPorts(outbound, serverPort)},
	{name: "lan-in", inject: blockPorts(inbound, lanPort), gossip: true},
	{name: "lan-out", inject: blockPorts(outbound, lanPort), gossip: true, unlisted: []string{"client"}},
	{name: "lan-both", inject: blockPorts(inbound|outbound, lanPort), gossip: true},
	{name: "wan-in", inject: blockPorts(inbound, wanPort), gossip: true, serversOnly: true, unlisted: grayRoles},
	{name: "wan-out", inject: blockPorts(outbound, wanPort), gossip: true, serversOnly: true, unlisted: grayRoles},
	{name: "wan-both", inject: blockPorts(inbound|outbound, wanPort), gossip: true, serversOnly: true, unlisted: grayRoles},
	{name: "api", inject: blockPorts(inbound|outbound, cliPort, httpPort, dnsPort), unlisted: grayRoles},
	{name: "large-packets", inject: dropPackets(inbound|outbound, func(p network.Packet) bool { return p.Size > 1000 })},
	{name: "packet-loss", inject: dropPackets(inbound|outbound, func(network.Packet) bool { return rand.Float64() < 0.2 }), unlisted: grayRoles},
	{name: "blocked-log", inject: blockLog, unlisted: grayRoles}, // the buffer does not overflow, so no line is lost
	{name: "no-descriptors", inject: exhaust(unix.RLIMIT_NOFILE, unix.EMFILE)},
	{name: "slow-start", inject: startSlowly, unlisted: grayRoles},
	{name: "restart", inject: restartGracefully, unlisted: grayRoles},
}

var slowDisk = delaySyncs(func() time.Duration { return 200*time.Millisecond + rand.N(2800*time.Millisecond) })

func delaySyncs(delay func() time.Duration) injector {
	return func(_ *gray, v *grayNode) func() bool {
		end := v.machine.Delay(func(call uint32) time.Duration {
			if call == unix.SYS_FSYNC || call == unix.SYS_FDATASYNC {
				return delay()
			}
			return 0
		})
		return func() bool { return end() > 0 }
	}
}

// exhaust lowers a resource limit to 1. The evidence is the resulting error, in the victim's log or in a response.
func exhaust(resource int, symptom error) injector {
	return func(g *gray, v *grayNode) func() bool {
		var old unix.Rlimit
		check(g.t, unix.Prlimit(v.Pid(), resource, nil, &old))
		check(g.t, unix.Prlimit(v.Pid(), resource, &unix.Rlimit{Cur: 1, Max: old.Max}, nil))
		return func() bool {
			evidence := fmt.Sprint(g.disturb(v), v.Output())
			if !v.Ended() {
				_ = unix.Prlimit(v.Pid(), resource, &old, nil) // fails if the victim has just exited, which the cell reports
			}
			return strings.Contains(evidence, symptom.Error())
		}
	}
}

// direction selects packets to or from the victim.
type direction int

const (
	inbound direction = 1 << iota
	outbound
)

// blockPorts drops packets by their destination port, as a firewall does.
func blockPorts(d direction, ports ...int) injector {
	return dropPackets(d, func(p network.Packet) bool { return slices.Contains(ports, p.Port) })
}

func dropPackets(d direction, match func(network.Packet) bool) injector {
	return func(g *gray, v *grayNode) func() bool {
		dropped := false
		g.network.Filter(func(p network.Packet) bool {
			drop := (d&inbound != 0 && p.To == v.index || d&outbound != 0 && p.From == v.index) && match(p)
			dropped = dropped || drop
			return drop
		})
		return func() bool { g.network.Heal(); return dropped }
	}
}

// blockLog stops reading the victim's output, and fills the pipe. The evidence is that the pipe is still full at the end.
func blockLog(g *gray, v *grayNode) func() bool {
	pipe, err := unix.Open(fmt.Sprintf("/proc/%d/fd/1", v.Pid()), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	check(g.t, err)
	full := func(size int) bool {
		_, err := unix.Write(pipe, bytes.Repeat([]byte{'\r'}, size))
		return errors.Is(err, unix.EAGAIN)
	}
	v.log.Lock()
	filler := newLoops(g.t) // repeats, because the reader takes one more buffer before it blocks
	filler.every(100*time.Millisecond, func() { full(1 << 16) })
	return func() bool {
		defer v.log.Unlock()
		defer unix.Close(pipe)
		filler.stop()
		return full(1)
	}
}

// startSlowly restarts the victim after gossip has noticed its absence, as after a reboot. Locking each database then takes 4 s,
// and opening each listener 0.5 s; Consul exits if its DNS listener takes a second.
func startSlowly(_ *gray, v *grayNode) func() bool {
	v.Terminate()
	v.Wait()
	realtime.Sleep(10 * time.Second) // the duration of the reboot
	delays := map[uint32]time.Duration{unix.SYS_FLOCK: 4 * time.Second, unix.SYS_LISTEN: 500 * time.Millisecond}
	end := v.machine.Delay(func(call uint32) time.Duration { return delays[call] })
	v.Relaunch()
	return func() bool { return end() > 0 }
}

func restartGracefully(_ *gray, v *grayNode) func() bool {
	old := v.Pid()
	v.Terminate()
	v.Wait()
	v.Relaunch()
	return func() bool { return v.Pid() != old }
}

// disturb updates a service at the victim over a new connection from another host. Even a client agent then needs its API port,
// a file descriptor, its disk and its log.
func (g *gray) disturb(v *grayNode) error {
	c := g.nodes[(v.index+1)%len(g.nodes)].client(grayTimeout)
	defer c.CloseIdleConnections()
	c.node = v
	if withEtcd() {
		return c.put(0)
	}
	_, err := c.send(http.MethodPut, "/v1/agent/service/register", fmt.Sprintf(`{"Name":"changing","Port":%d}`, 1+rand.IntN(60000)))
	return err
}
