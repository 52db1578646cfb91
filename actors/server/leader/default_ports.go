package leader

import (
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// defaultPortWrites returns a transaction for each instance that has named ports but no Port, as earlier releases stored them. Each
// is a check-and-set, so it cannot undo a later registration.
func defaultPortWrites(view *state.View, datacenter string) (writes []*wire.TxnRequest) {
	view.EachService(nil, nil, func(node string, s *wire.NodeService) {
		if s.Port == s.DefaultPort() {
			return
		}
		op := &wire.TxnServiceOp{Verb: wire.CatalogCAS, Node: node, Service: *s}
		op.Service.Port = s.DefaultPort()
		writes = append(writes, &wire.TxnRequest{Datacenter: datacenter, ManyMeta: true, Ops: wire.TxnOps{{Service: op}}})
	})
	return writes
}

// fillDefaultPorts commits defaultPortWrites. Going through the log keeps all servers and replicas identical, whatever their version.
// It runs on its own goroutine.
func fillDefaultPorts(term *leading.Term, cfg Config, log *zap.Logger) {
	for _, write := range defaultPortWrites(cfg.View(), cfg.Datacenter) {
		if _, err := term.Propose(term.Context(), wire.TxnRequestType, write); err != nil {
			if term.Context().Err() != nil {
				return
			}
			op := write.Ops[0].Service
			log.Warn("could not store an instance's default port; register it again", zap.String("node", op.Node), zap.String("service", op.Service.ID), zap.Error(err),
				logfield.ServiceName(op.Service.Service))
		}
	}
}
