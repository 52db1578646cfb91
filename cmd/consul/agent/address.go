package agent

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/cmd/consul/cloud/discover"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// discoveryTimeout limits how long the choice of an address waits for cloud providers.
const discoveryTimeout = 10 * time.Second

// AddressChooser completes the inputs of address.Choose from the data directory, the join addresses and the routing table.
type AddressChooser struct {
	SkipCloud bool          // do not query cloud providers
	token     *enroll.Token // nil: read it from its file
}

// Choose implements config.Args.ChooseAddress.
func (c AddressChooser) Choose(rt *config.Runtime, in address.Inputs) (address.Choice, error) {
	past := readAddressHistory(rt.DataDir, rt.NodeName)
	in.Last, in.Alone = past.last(in.Locals), in.Alone && len(past.peers) == 0
	choice, err := address.Choose(in)
	if choice.Final {
		return choice, err
	}
	for _, peer := range slices.Concat(c.joinAddresses(rt), past.peers) {
		in.Routes = append(in.Routes, address.Route{To: peer, From: address.Source(peer)})
	}
	in.Defaults = address.DefaultSources()
	return address.Choose(in)
}

// joinAddresses resolves the agents to join. It ignores errors, which the join itself reports.
func (c AddressChooser) joinAddresses(rt *config.Runtime) []netip.Addr {
	agents := discover.Agents(slices.Concat(c.tokenServers(rt), rt.RetryJoin, rt.LAN.Join, rt.AutoConfig.ServerAddresses))
	if c.SkipCloud {
		agents.Sources = nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), discoveryTimeout)
	defer cancel()
	discovered, _ := findAll(ctx, agents.Sources)
	hosts, _ := resolveHosts(context.Background(), slices.Concat(agents.Addresses, discovered))
	return slices.DeleteFunc(parseAddrs(hosts), netip.Addr.IsLoopback)
}

func (c AddressChooser) tokenServers(rt *config.Runtime) []string {
	if c.token != nil {
		return c.token.Servers
	}
	path, _ := config.CredentialPath(rt.JoinTokenFile, os.Getenv) // the join reports errors
	if token := peekToken(path); token != nil {
		return token.Servers
	}
	return nil
}

// chooseAddress reads the configuration, and keeps its address for later reads, such as reloads.
func (in *loaded) chooseAddress(chooser AddressChooser) error {
	in.args.ChooseAddress = chooser.Choose
	if err := in.configure(); err != nil {
		return err
	}
	choice := in.rt.AddressChoice()
	in.args.ChooseAddress = func(*config.Runtime, address.Inputs) (address.Choice, error) { return choice, nil }
	return nil
}

// chooseAddressFor repeats the choice with a join token that may not have been readable at the start.
func (in *loaded) chooseAddressFor(token *enroll.Token) error {
	if choice := in.rt.AddressChoice(); choice.Final || choice.Reason == address.LeadsToPeers {
		return nil
	}
	if err := in.chooseAddress(AddressChooser{token: token}); err != nil {
		return err
	}
	in.secure.Agent = enrollAgent(in.rt, in.files.nodeID, in.seeds)
	return nil
}

// rememberAddress saves the address for the next start.
func rememberAddress(log *zap.Logger, rt *config.Runtime) {
	err := saveAddress(rt.DataDir, rt.AdvertiseAddr)
	if err != nil {
		log.Error("cannot save the advertised address for the next start", zap.Error(err))
	}
}

// logAddress explains an address that the agent has chosen itself.
func logAddress(log *zap.Logger, choice address.Choice) {
	switch {
	case choice.Reason == address.Configured, choice.IsBridge(): // a bridge has a configuration warning
	case choice.Reason == address.NoNetwork:
		log.Warn(choice.String(), logfield.Address(choice.Addr.String()))
	default:
		log.Info(choice.String(), logfield.Address(choice.Addr.String()))
	}
}
