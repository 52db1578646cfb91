package authority

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

// TestAdviceWithoutPath checks that the log advises a join only where the agent accepts one.
func TestAdviceWithoutPath(t *testing.T) {
	for _, throughGateways := range []bool{false, true} {
		line := failureLine(new(connectca.State), wire.ErrNoDCPath, throughGateways)
		if strings.Contains(line, "primary_gateways") != throughGateways || strings.Contains(line, "join -wan") == throughGateways {
			t.Errorf("through gateways: %t, and the line is %q", throughGateways, line)
		}
	}
}
