package config

import (
	"strings"

	"github.com/actor-consul/consul/messages"
)

// keyQuota and serviceQuota add the methods of a definition to the types in package messages.
type (
	keyQuota struct {
		messages.KeyQuota `config:"."`
	}
	serviceQuota struct {
		messages.ServiceQuota `config:"."`
	}
)

func (q keyQuota) mistake() string {
	switch {
	case q.MaxBytes < 0 || q.MaxKeys < 0:
		return "max_bytes and max_keys cannot be negative; 0 is unlimited"
	case strings.HasPrefix(q.Prefix, "/") || strings.HasSuffix(q.Prefix, "*"):
		return `a prefix cannot start with a slash or end with a wildcard; write it as "team/", or as "" for all keys`
	}
	return ""
}

func (q serviceQuota) mistake() string {
	switch {
	case q.MaxBytes < 0 || q.MaxInstances < 0:
		return "max_bytes and max_instances cannot be negative; 0 is unlimited"
	case q.Name == "" || q.Name != "*" && strings.Contains(q.Name, "*"):
		return `name must be a full service name, or "*" for the default of each service`
	}
	return ""
}

func (keyQuota) ids() []usedID { return nil }

func (serviceQuota) ids() []usedID { return nil }

func (q keyQuota) plain() messages.KeyQuota { return q.KeyQuota }

func (q serviceQuota) plain() messages.ServiceQuota { return q.ServiceQuota }

// quotasNode returns the decoder for a list of quotas.
func quotasNode[D definitionType, Q any](plain func(D) Q) nodeDecoder {
	return func(d *decoder, n *node, path string) (any, error) {
		decoded, err := definitionsNode[D](d, n, path)
		if err != nil {
			return nil, err
		}
		var all []Q
		for _, q := range decoded.([]D) {
			all = append(all, plain(q))
		}
		return all, nil
	}
}

// checkQuotas warns about quotas in a client agent's configuration.
func (r *resolver) checkQuotas() {
	if q := r.Quotas; !r.Server && q.StateMaxBytes+len(q.KV)+len(q.Services) > 0 {
		r.warn("limits.quotas.state_max_bytes", "limits.quotas has no effect on a client agent: set it on every server")
	}
}
