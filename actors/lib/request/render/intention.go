package render

import (
	"crypto/sha256"
	"encoding/json"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// Intention is an intention as the HTTP API shows it: without unset times, and with the hash that clients compare.
type Intention struct {
	CreatedAt, UpdatedAt time.Time `json:",omitzero"`
	Hash                 []byte    `json:",omitempty"`
	*wire.Intention
}

// NewIntention renders an intention.
func NewIntention(i *wire.Intention) *Intention {
	rendered := &Intention{CreatedAt: i.CreatedAt, UpdatedAt: i.UpdatedAt, Intention: i}
	if i.ID != "" { // as in Consul
		content := *i
		content.CreateIndex, content.ModifyIndex = 0, 0
		text, _ := json.Marshal(content) // encoding the response reports the same error
		sum := sha256.Sum256(text)
		rendered.Hash = sum[:]
	}
	return rendered
}

// Intentions is NewIntention for a list.
func Intentions(list []*wire.Intention) []*Intention {
	rendered := make([]*Intention, len(list))
	for i, intention := range list {
		rendered[i] = NewIntention(intention)
	}
	return rendered
}
