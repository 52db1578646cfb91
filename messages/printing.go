package messages

import (
	"fmt"

	"github.com/actor-consul/consul/messages/secret"
)

// These structs are part of supervisor.Config, so their secret fields keep their plain types and have the tag secret.
// The methods hide those fields from fmt, JSON and zap.

// Format implements fmt.Formatter. It hides the secrets.
func (v ACLConfig) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainACLConfig(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v ACLConfig) MarshalJSON() ([]byte, error) { return secret.JSON(plainACLConfig(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v EncryptConfig) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainEncryptConfig(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v EncryptConfig) MarshalJSON() ([]byte, error) { return secret.JSON(plainEncryptConfig(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v MetricsProxy) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainMetricsProxy(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v MetricsProxy) MarshalJSON() ([]byte, error) { return secret.JSON(plainMetricsProxy(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v UIConfig) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainUIConfig(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v UIConfig) MarshalJSON() ([]byte, error) { return secret.JSON(plainUIConfig(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v Reconfigure) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainReconfigure(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v Reconfigure) MarshalJSON() ([]byte, error) { return secret.JSON(plainReconfigure(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v RegisterService) Format(f fmt.State, verb rune) {
	secret.Format(f, verb, plainRegisterService(v))
}

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v RegisterService) MarshalJSON() ([]byte, error) { return secret.JSON(plainRegisterService(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v RegisterCheck) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainRegisterCheck(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v RegisterCheck) MarshalJSON() ([]byte, error) { return secret.JSON(plainRegisterCheck(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v Watch) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainWatch(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v Watch) MarshalJSON() ([]byte, error) { return secret.JSON(plainWatch(v)) }

// Format implements fmt.Formatter. It hides the secrets.
func (v WatchRequest) Format(f fmt.State, verb rune) { secret.Format(f, verb, plainWatchRequest(v)) }

// MarshalJSON implements json.Marshaler. It hides the secrets.
func (v WatchRequest) MarshalJSON() ([]byte, error) { return secret.JSON(plainWatchRequest(v)) }

// The same structs without methods.
type (
	plainACLConfig       ACLConfig
	plainEncryptConfig   EncryptConfig
	plainMetricsProxy    MetricsProxy
	plainUIConfig        UIConfig
	plainReconfigure     Reconfigure
	plainRegisterService RegisterService
	plainRegisterCheck   RegisterCheck
	plainWatch           Watch
	plainWatchRequest    WatchRequest
)
