//go:build !linux

package manual

import (
	"errors"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestExamples(t *testing.T) {
	agenttest.Require(t, errors.New("the manual's examples need network namespaces; use a Linux VM or a privileged container"))
}
