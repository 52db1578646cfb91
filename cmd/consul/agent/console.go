package agent

import (
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// JSONUI prints each message as a JSON log line, for -log-json.
type JSONUI struct{ cli.UI }

// Output implements cli.UI.
func (u JSONUI) Output(text string) { u.UI.Output(logs.ConsoleJSON(zapcore.InfoLevel, text)) }

// Info implements cli.UI.
func (u JSONUI) Info(text string) { u.Output(text) }

// Warn implements cli.UI.
func (u JSONUI) Warn(text string) { u.UI.Warn(logs.ConsoleJSON(zapcore.WarnLevel, text)) }

// Error implements cli.UI.
func (u JSONUI) Error(text string) { u.UI.Error(logs.ConsoleJSON(zapcore.ErrorLevel, text)) }
