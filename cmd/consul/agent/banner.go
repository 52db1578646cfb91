package agent

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

// banner formats the summary of a running agent, as on the "Run the Agent" page.
func banner(rt *config.Runtime, encrypted bool) string {
	joined := func(all []messages.Listener) string {
		if len(all) == 0 {
			return "disabled"
		}
		return "'" + strings.Join(addresses(all), " ") + "'"
	}
	server := "false"
	if rt.Server {
		server = fmt.Sprintf("true (bootstrap: %t)", rt.ElectsItself())
	}
	rows := [][2]string{
		{"Node name", "'" + rt.NodeName + "'"},
		{"Datacenter", "'" + rt.Datacenter + "'"},
		{"Advertise addr", "'" + rt.AdvertiseAddr + "'"},
		{"RPC addr", joined(rt.RPCListeners)},
		{"HTTP addr", joined(rt.HTTPListeners)},
		{"HTTPS addr", joined(rt.HTTPSListeners)},
		{"DNS addr", joined(rt.DNSListeners)},
		{"Encrypted", fmt.Sprint(encrypted)},
		{"Server", server},
	}
	var b strings.Builder
	for _, r := range rows {
		if r[0] == "HTTPS addr" && len(rt.HTTPSListeners) == 0 {
			continue // as on the page, which has no such line
		}
		fmt.Fprintf(&b, "%18s: %s\n", r[0], r[1])
	}
	if rt.LogJSON {
		return strings.Join(strings.Fields(strings.ReplaceAll(strings.TrimSpace(b.String()), "\n", ", ")), " ")
	}
	return b.String()
}

// stopActions describes what this agent does on INT, TERM and `consul leave`. It is logged at
// the start.
func stopActions(rt *config.Runtime) string {
	leaves := map[bool]string{true: "leaves the cluster and stops", false: "stops without leaving"}
	return fmt.Sprintf("Ctrl-C (INT) %s, TERM %s, `consul leave` %s; a second signal exits immediately",
		leaves[!rt.SkipLeaveOnInterrupt], leaves[rt.LeaveOnTerminate], leaves[true])
}

// logRestrictedRPC explains an "RPC addr" in the banner that differs from client_addr.
func logRestrictedRPC(log *zap.Logger, rt *config.Runtime) {
	if rt.RPCRestricted != "" {
		log.Info("the CLI RPC port is disabled or restricted; to enable it anyway, set ports.rpc or addresses.rpc",
			zap.String("reason", rt.RPCRestricted), zap.Strings("addresses", addresses(rt.RPCListeners)))
	}
}
