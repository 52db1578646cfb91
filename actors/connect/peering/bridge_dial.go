package peering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// The backoff after all addresses have failed doubles from minBackoff to maxBackoff.
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second
	// gatewayOnlyTime is how long only this cluster's mesh gateways are tried, if peering uses gateways.
	gatewayOnlyTime = 3 * time.Second
	// establishTimeout limits the time spent redeeming a token.
	establishTimeout = 8 * time.Second
	// stableAfter is how long a stream must last to reset the backoff.
	stableAfter = 10 * time.Second
)

// tryAll connects to each of the peer's addresses in turn and calls use, until that reports done. It returns the most informative
// failure. If peering uses mesh gateways, they come first, and for gatewayOnlyTime after a failure they are the only addresses.
func (w *worker) tryAll(ctx context.Context, p *wire.Peering, failingFor time.Duration, use func(Conn) (done bool, err error)) (failed attempt) {
	var gateways []string
	if view := w.View(); view.PeersThroughGateways(nil) {
		gateways = view.GatewayAddresses(nil, false)
	}
	addresses := gateways
	if len(gateways) == 0 || failingFor > gatewayOnlyTime {
		addresses = slices.Concat(gateways, p.Addresses())
	}
	if i := slices.Index(addresses, w.silent); i >= len(gateways) { // a stalled server would be slow to fail again
		addresses = slices.Concat(addresses[:i], addresses[i+1:], []string{w.silent})
	}
	for i, address := range addresses {
		done := false
		conn, err := w.Dial(ctx, address, p)
		if err == nil {
			done, err = use(conn)
			_ = conn.Close()
		}
		this := attempt{address: address, gateway: i < len(gateways), err: err}
		if done {
			return this
		}
		if failed = failed.better(this); ctx.Err() != nil {
			break
		}
	}
	return failed
}

// dial keeps a stream to the peer open until ctx is canceled.
func (w *worker) dial(ctx context.Context, secret string) {
	for failures, since := 1, time.Now(); ctx.Err() == nil; failures++ {
		p, err := w.current() // the addresses and CA roots may have changed
		if err != nil {
			return
		}
		failed := w.tryAll(ctx, p, time.Since(since), func(conn Conn) (bool, error) {
			began := time.Now()
			connected, err := w.open(ctx, conn, secret)
			if connected && time.Since(began) > stableAfter {
				failures = 1
			}
			if connected {
				since = time.Now()
			}
			return connected, err
		})
		if errors.Is(failed.err, errTerminated) || ctx.Err() != nil {
			return
		}
		if errors.Is(failed.err, errHeartbeatTimeout) {
			w.silent = failed.address
		}
		w.report(event{lost: true, problem: failed.explain()})
		wallclock.Pause(ctx, backoff.Delay(failures, minBackoff, maxBackoff))
	}
}

// open opens a stream and runs it. connected is true if the peer has accepted it.
func (w *worker) open(ctx context.Context, conn Conn, secret string) (connected bool, err error) {
	stream, err := conn.Open(ctx)
	if err != nil {
		return false, err
	}
	_ = stream.Send(wire.PeerMessageFormat.Marshal(&wire.PeerMessage{Open: &wire.PeerOpen{ // if it fails, Receive says why
		PeerID: w.peering.PeerID, StreamSecretID: secret, Remote: &wire.PeerRemote{Datacenter: w.Datacenter},
	}}))
	s := w.newSession(stream, stream)
	err = s.run(ctx)
	return s.heard, err
}

// establish redeems a token's secret and stores the peering. After a failure, the state is unchanged.
func (w *worker) establish(ctx context.Context, tokenSecret string) error {
	p, view := *w.peering, w.View()
	early := view.PeersThroughGateways(nil) // the local mesh gateways learn the peer's address from the state
	if early {
		if err := w.writePeering(ctx, &p, nil); err != nil {
			return fmt.Errorf("failed to write peering: %w", err)
		}
	}
	secret, err := w.exchange(ctx, tokenSecret)
	switch was := view.Peering(p.ID); {
	case err == nil:
		p.State = wire.PeeringEstablishing
		if err := w.writePeering(ctx, &p, &wire.SecretsWrite{PeerID: p.ID, Establish: &wire.SecretsStep{ActiveStreamSecret: secret}}); err != nil {
			return fmt.Errorf("%w: the peer accepted this cluster, but the peering could not be stored: %s", endpoint.ErrTokenUsed, err.Error())
		}
		return nil
	case !early:
		return err
	case was != nil:
		return errors.Join(err, w.writePeering(ctx, was, nil))
	default:
		return errors.Join(err, w.write(ctx, wire.PeeringWriteType, endpoint.PeeringDeletion(&p, wire.TimestampOf(time.Now()))))
	}
}

// exchange trades a token's establishment secret for a stream secret.
func (w *worker) exchange(ctx context.Context, tokenSecret string) (secret string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, establishTimeout)
	defer cancel()
	request := wire.PeerSecretFormat.Marshal(&wire.PeeringSecretRequest{PeerID: w.peering.PeerID, EstablishmentSecret: tokenSecret})
	var failed attempt
	for failures, since := 1, time.Now(); ; failures++ {
		last := w.tryAll(ctx, w.peering, time.Since(since), func(conn Conn) (bool, error) {
			data, err := conn.ExchangeSecret(ctx, request)
			var reply wire.PeerTexts
			if err == nil && (wire.PeerTextsFormat.Unmarshal(data, &reply) != nil || len(reply.Texts) != 1) {
				err = errors.New("the peer's response contains no secret")
			}
			if err == nil {
				secret = reply.Texts[0]
			}
			return err == nil || status.Code(err) == codes.PermissionDenied, err
		})
		switch {
		case last.err == nil:
			return secret, nil
		case status.Code(last.err) == codes.PermissionDenied:
			return "", fmt.Errorf("%w: %s", endpoint.ErrTokenUsed, messageOf(last.err))
		case ctx.Err() == nil || failed.err == nil:
			failed = last
		}
		if !wallclock.Pause(ctx, backoff.Delay(failures, minBackoff, maxBackoff)) {
			problem := failed.explain()
			return "", fmt.Errorf("failed to exchange peering secret. %s %s", problem.Reason, problem.Remedy)
		}
	}
}
