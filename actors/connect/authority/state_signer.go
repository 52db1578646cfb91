package authority

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
)

const (
	// maxFailedChecks is the number of failed checks in a row after which a signer counts as failing. With their backoff, they
	// take several seconds, so a brief failure replaces nothing.
	maxFailedChecks = 4
	// A new signer does not help against causes such as a policy that denies signing. Until one works, the delay between replacements
	// doubles from minReplaceBackoff to maxReplaceBackoff.
	minReplaceBackoff, maxReplaceBackoff = time.Minute, 24 * time.Hour
)

// signerHistory records what has happened since Vault last signed a test certificate. It decides when a signer is replaced.
type signerHistory struct {
	keyID        string // of the signer that failed last
	failedChecks int
	installs     int
	installedAt  time.Time
}

// failed records a check in which Vault accepted a write to the intermediate path, but did not sign. An outage therefore does not count.
func (h *signerHistory) failed(keyID string) {
	if h.keyID != keyID {
		h.keyID, h.failedChecks = keyID, 0
	}
	h.failedChecks++
}

// installing records an attempt that may add an issuer to Vault.
func (h *signerHistory) installing(now time.Time) {
	h.installs, h.installedAt = h.installs+1, now
}

// resetBackoff allows the next replacement immediately.
func (h *signerHistory) resetBackoff() {
	h.installs, h.installedAt = 0, time.Time{}
}

// failing reports whether a signer keeps failing its test certificate.
func (h *signerHistory) failing(keyID string) bool {
	return h.keyID == keyID && h.failedChecks >= maxFailedChecks
}

// mayReplace reports whether a signer is failing, and the backoff has elapsed.
func (h *signerHistory) mayReplace(keyID string, now time.Time) bool {
	return h.failing(keyID) && !now.Before(h.installedAt.Add(backoff.Delay(h.installs, minReplaceBackoff, maxReplaceBackoff)))
}
