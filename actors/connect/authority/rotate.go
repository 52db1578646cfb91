package authority

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/rotation"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

// rotate replaces the built-in provider's key and root, and keeps the configuration.
func (m *caManager) rotate(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, taskTimeout)
	defer cancel()
	if m.secondary() {
		return fmt.Errorf("%w: %s is a secondary datacenter. Rotate the root in the primary datacenter, %s, and this one follows",
			rotation.ErrRejected, m.Datacenter, m.Primary)
	}
	was := endpoint.CAState(m.View())
	is, err := was.Regenerate(time.Now())
	if err != nil {
		return err
	}
	if len(was.Roots) > 1 {
		if lacking := m.lacking(ctx, was, was.Active()); len(lacking) > 0 {
			return fmt.Errorf("%w: the previous rotation is still in progress in %s; see `consul connect ca status`", rotation.ErrRejected, strings.Join(lacking, ", "))
		}
	}
	return m.write(ctx, was, is)
}
