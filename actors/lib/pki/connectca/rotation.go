package connectca

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/rotation"
)

// Regenerate returns the state with a new key and root of the built-in provider, cross-signed by the active root. A configured key
// and its certificate are removed from the configuration; all other settings stay.
func (s *State) Regenerate(now time.Time) (*State, error) {
	if err := rotation.Check(s.Config, s.Roots, now); err != nil {
		return nil, err
	}
	config := *s.Config
	config.Config, config.ForceWithoutCrossSigning = Settings(config.Config), false // an earlier change may have been forced; this one is not
	delete(config.Config, "PrivateKey")
	delete(config.Config, "RootCert")
	if kind := kindOf(s.Signer().PublicKey); kind != kindIn(&config) && kind.check() == nil { // the key was configured
		config.Config["PrivateKeyType"], config.Config["PrivateKeyBits"] = kind.name, kind.bits
	}
	root, secret, err := New(&config, now)
	if err != nil {
		return nil, err
	}
	is, err := s.Pruned(now).Rotate(&config, root, secret, now)
	config.ForceWithoutCrossSigning = s.Config.ForceWithoutCrossSigning
	return is, err
}
