package host

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// addressEvery is the number of disk checks per check of the advertised address, which has no timer.
const addressEvery = 4

// addressWatch notices when the host loses the advertised address. It survives a restart of the actor.
type addressWatch struct {
	calls    atomic.Uint64
	wasLocal atomic.Bool // never true behind NAT
}

func (w *addressWatch) check(cfg Config) {
	due := w.calls.Add(1)%addressEvery == 1
	if !due || !cfg.Advertised.IsValid() || cfg.Advertised.IsLoopback() {
		return
	}
	err := cfg.bind(cfg.Advertised)
	if err == nil {
		w.wasLocal.Store(true)
	} else if errors.Is(err, platform.ErrAddrNotAvail) && w.wasLocal.Load() {
		c := statusrpc.Condition{Cause: condition.AdvertiseAddress, Detail: "its host no longer has the address " + cfg.Advertised.String()}
		cfg.Conditions.Observe(c, (addressEvery+1)*diskInterval)
	}
}

// bind tests whether an address is local. Listing the interfaces would be expensive on a host with many containers.
func bind(addr netip.Addr) error {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)))
	if err != nil {
		return err
	}
	return conn.Close()
}
