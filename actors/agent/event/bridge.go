package event

import (
	"context"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// bridge runs the goroutines that wait for answers of the gossip pool or of another
// datacenter. Each instance of the actor has its own.
type bridge struct {
	cfg     Config
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newBridge(cfg Config) *bridge {
	ctx, cancel := context.WithCancel(context.Background())
	return &bridge{cfg: cfg, ctx: ctx, cancel: cancel}
}

// fire sends the event to the gossip pool, or to a server of the datacenter that it is
// for, and then answers the requester.
func (b *bridge) fire(msg *messages.FireEvent, e messages.UserEvent, payload []byte) {
	b.running.Go(func() {
		var err error
		if dc := msg.Datacenter; dc == "" || dc == b.cfg.Datacenter {
			_, err = ask.Do(b.ctx, b.cfg.LAN, &messages.FireUserEvent{Name: messages.EventPrefix + e.Name, Payload: payload})
		} else {
			args := &wire.EventFireRequest{Datacenter: dc, Name: e.Name, Payload: payload}
			args.SetTokenSecret(msg.Token.Reveal())
			err = b.fireRemote(args)
		}
		msg.Settle(e, err)
	})
}

// remoteTimeout limits a request to another datacenter.
const remoteTimeout = 10 * time.Second

func (b *bridge) fireRemote(args *wire.EventFireRequest) error {
	if b.cfg.FireRemote == nil {
		return wire.ErrNoDCPath
	}
	ctx, cancel := context.WithTimeout(b.ctx, remoteTimeout)
	defer cancel()
	return b.cfg.FireRemote(ctx, args)
}

// close cancels the goroutines and waits for them. They only wait for answers, so this is
// quick.
func (b *bridge) close() {
	b.cancel()
	b.running.Wait()
}
