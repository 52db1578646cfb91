package cli

import (
	"errors"
	"strings"

	"github.com/hashicorp/consul/api"
)

// IsInvalidFilter reports whether an agent rejected a request's filter. The status does not show that, because it is 500.
func IsInvalidFilter(err error) bool {
	var rejected api.StatusError
	return errors.As(err, &rejected) && strings.Contains(rejected.Body, "Failed to create boolean expression evaluator")
}
