package acl

// Caller is the identity on whose behalf a request is executed: a token, or a part of
// the agent itself. The zero value stands for a missing caller and has no rights.
type Caller struct {
	kind kind
	name string // the secret of a token, or the name of a part of the agent
}

type kind uint8

const (
	missing kind = iota
	token
	agent
)

// Token returns the caller of a request that carries the secret of a token. The empty
// secret is that of the anonymous token.
func Token(secret string) Caller { return Caller{token, secret} }

// Agent returns a part of this agent, such as "leader", as a caller. Its requests are the
// agent's own work and never use the token of a client.
func Agent(part string) Caller { return Caller{agent, part} }

// Known reports whether there is a caller. It is false for the zero value only.
func (c Caller) Known() bool { return c.kind != missing }

// Secret returns the secret of the caller's token; ok is false for a part of the agent. A
// secret must never be logged.
func (c Caller) Secret() (secret string, ok bool) { return c.name, c.kind == token }

// String names the caller without its secret.
func (c Caller) String() string {
	switch {
	case c.kind == agent:
		return "the agent's own " + c.name
	case c.kind == token && c.name == "":
		return "the anonymous token"
	case c.kind == token:
		return "a token"
	default:
		return "no caller"
	}
}
