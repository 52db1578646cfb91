package certs

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// maxToPrepare limits the queue of certificates to issue in advance. The rest are issued on demand.
const maxToPrepare = 16

// leafPrepared reports that the first certificate in toPrepare was issued or has failed.
type leafPrepared struct{ instance *certsActor }

// prepareLeaf queues a certificate to be issued in advance. The queue is processed serially, so that a burst of registrations
// does not delay running proxies.
func (a *certsActor) prepareLeaf(ctx actor.Context, msg *messages.PrepareLeaf) {
	if a.cfg.IssueLeaf == nil || len(a.toPrepare) == maxToPrepare {
		return
	}
	if a.toPrepare = append(a.toPrepare, msg); len(a.toPrepare) == 1 {
		a.prepareNext(ctx)
	}
}

func (a *certsActor) leafPrepared(ctx actor.Context, msg *leafPrepared) {
	if msg.instance == a {
		a.toPrepare = a.toPrepare[1:]
		a.prepareNext(ctx)
	}
}

// prepareNext issues a certificate for the first queued service that has none.
func (a *certsActor) prepareNext(ctx actor.Context) {
	for ; len(a.toPrepare) > 0; a.toPrepare = a.toPrepare[1:] {
		next := a.toPrepare[0]
		request := &messages.GetLeaf{Service: next.Service, Datacenter: next.Datacenter, Token: next.Token}
		if key := keyOf(request); a.loads.leaves[key] != nil || a.awaited(key) {
			continue
		}
		self := mailbox.Self(ctx)
		go func() {
			if err := a.requestLeaf(self.Unchecked[messages.Certs](), request); err != nil {
				a.log.Debug("cannot prefetch a service's leaf certificate", zap.String("service", next.Service), zap.Error(err),
					logfield.ServiceName(next.Service))
			}
			self.Tell(&leafPrepared{a})
		}()
		return
	}
}

// requestLeaf reads the active root, and asks the actor for a certificate as a proxy does. It runs on a goroutine.
func (a *certsActor) requestLeaf(self ask.Address[messages.Certs], request *messages.GetLeaf) error {
	ctx, cancel := context.WithTimeout(a.ctx, issueTimeout)
	defer cancel()
	first := make(chan rootRead, 1)
	a.cfg.FollowRoots(ctx, request.Datacenter, func(id string, index uint64, err error) {
		select {
		case first <- rootRead{root: activeRoot{id, index}, err: err}:
		default:
		}
	})
	select {
	case <-ctx.Done():
		return ctx.Err()
	case read := <-first:
		if read.err != nil {
			return read.err
		}
		request.RootID, request.RootIndex = read.root.id, read.root.index
	}
	_, err := ask.Do(ctx, self, request)
	return err
}
