package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Peerings connect clusters. This file applies their log entries; peering_queries.go reads the result.

// peerRow is a peering, the certificates of a peer, or the secrets of a peering. It has all
// fields of the snapshot record, also those that only other versions know.
type peerRow struct {
	Type   wire.MessageType
	ID     string // of the peering; for certificates the name of the peer
	Fields map[string]any
}

func (r *peerRow) key() []string { return []string{r.Type.String(), r.ID} }

// peerText returns a text in nested fields, or an empty text.
func peerText(fields map[string]any, path ...string) string {
	for _, name := range path[:len(path)-1] {
		fields, _ = fields[name].(map[string]any)
	}
	s, _ := fields[path[len(path)-1]].(string)
	return s
}

func peerNumber(fields map[string]any, name string) uint64 {
	n, _ := fields[name].(uint64)
	return n
}

func peerState(fields map[string]any) wire.PeeringState {
	return wire.PeeringState(peerNumber(fields, "State")) //nolint:gosec // a small number
}

// isDeleted reports whether a peering has a time of deletion.
func isDeleted(peering map[string]any) bool {
	at, _ := peering["DeletedAt"].(map[string]any)
	return peerNumber(at, "Seconds")+peerNumber(at, "Nanos") > 0
}

func isActivePeering(peering map[string]any) bool {
	return peerState(peering) != wire.PeeringTerminated && !isDeleted(peering)
}

// dials reports whether this cluster connects to the peer, and not the other way round.
func dials(peering map[string]any) bool {
	server, _ := peering["PeerServerAddresses"].([]any)
	manual, _ := peering["ManualServerAddresses"].([]any)
	return len(server)+len(manual) > 0
}

func (q *Queries) peerRow(t wire.MessageType, id string) *peerRow {
	return first[peerRow](q.tx, tablePeerings, byID, t.String(), id)
}

func (q *Queries) peeringNamed(name string) *peerRow {
	for row := range scan[peerRow](q.tx, tablePeerings, byID+prefixOf, wire.PeeringWriteType.String(), "") {
		if identity.Equal(peerText(row.Fields, "Name"), name) {
			return row
		}
	}
	return nil
}

func (tx *Tx) putPeering(t wire.MessageType, id string, fields map[string]any) {
	insert(tx.tx, tablePeerings, &peerRow{Type: t, ID: id, Fields: fields})
	tx.raiseIndexesTo(peerNumber(fields, "ModifyIndex"), tablePeerings)
}

func (tx *Tx) removePeering(row *peerRow) {
	remove(tx.tx, tablePeerings, row)
	tx.raiseIndexes(tablePeerings)
}

// PeeringWrite adds or changes a peering, and its secrets.
func (tx *Tx) PeeringWrite(req map[string]any) error {
	p, _ := req["Peering"].(map[string]any)
	id, name := peerText(p, "ID"), peerText(p, "Name")
	switch {
	case id == "":
		return errors.New("Missing Peering ID")
	case name == "":
		return errors.New("Missing Peering Name")
	case peerState(p) == wire.PeeringDeleting && !isDeleted(p):
		return errors.New("Missing deletion time for peering in deleting state")
	case peerState(p) != wire.PeeringDeleting && isDeleted(p):
		return fmt.Errorf("Unexpected state for peering with deletion time: %s", peerState(p).Shown())
	}
	p["CreateIndex"], p["ModifyIndex"] = tx.idx, tx.idx
	if existing := tx.peeringNamed(name); existing != nil {
		if done, err := replacePeering(p, existing.Fields); done || err != nil {
			return err
		}
	} else {
		switch {
		case tx.peerRow(wire.PeeringWriteType, id) != nil:
			return fmt.Errorf("A peering already exists with the ID %q and a different name", id)
		case !isActivePeering(p):
			return errors.New("cannot create a new peering marked for deletion")
		case peerState(p) == 0:
			p["State"] = uint64(wire.PeeringPending)
		}
	}
	if secrets := tx.peerRow(wire.PeeringSecretsWriteType, id); secrets != nil && !isActivePeering(p) {
		remove(tx.tx, tablePeerings, secrets)
	}
	tx.putPeering(wire.PeeringWriteType, id, p)
	if secrets, ok := req["SecretsRequest"].(map[string]any); ok && len(secrets) > 0 {
		if err := tx.writeSecrets(secrets); err != nil {
			return fmt.Errorf("failed to write peering establishment secret: %w", err)
		}
	}
	return nil
}

// replacePeering completes p, which replaces was. done is true if the write changes nothing.
func replacePeering(p, was map[string]any) (done bool, err error) {
	next, before := peerState(p), peerState(was)
	switch {
	case dials(p) != dials(was):
		return false, fmt.Errorf("Cannot switch peering dialing mode from %t to %t", dials(was), dials(p))
	case peerText(p, "ID") != peerText(was, "ID"):
		return false, fmt.Errorf("A peering already exists with the name %q and a different ID %q", peerText(p, "Name"), peerText(was, "ID"))
	case before == wire.PeeringDeleting && (next == wire.PeeringTerminated || next == wire.PeeringDeleting), before == wire.PeeringTerminated && next == before:
		return true, nil
	case before == wire.PeeringDeleting:
		return false, errors.New("cannot write to peering that is marked for deletion")
	case next == 0:
		p["State"] = was["State"]
	}
	if remote, _ := p["Remote"].(map[string]any); len(remote) == 0 {
		p["Remote"] = was["Remote"]
	}
	p["CreateIndex"] = was["CreateIndex"]
	return false, nil
}

// PeeringDelete deletes a peering that has been marked for that.
func (tx *Tx) PeeringDelete(req map[string]any) error {
	row := tx.peeringNamed(peerText(req, "Name"))
	if row == nil {
		return nil
	}
	if isActivePeering(row.Fields) {
		return errors.New("cannot delete a peering without first marking for deletion")
	}
	tx.removePeering(row)
	return nil
}

// PeeringTerminate marks a peering that the other cluster has ended.
func (tx *Tx) PeeringTerminate(req map[string]any) error {
	if row := tx.peerRow(wire.PeeringWriteType, peerText(req, "Name")); row != nil {
		tx.changePeering(row, "State", uint64(wire.PeeringTerminated))
	}
	return nil
}

func (tx *Tx) changePeering(row *peerRow, field string, value any) {
	fields := maps.Clone(row.Fields)
	fields[field], fields["ModifyIndex"] = value, tx.idx
	tx.putPeering(row.Type, row.ID, fields)
}

// TrustBundleWrite stores the certificates of a peer.
func (tx *Tx) TrustBundleWrite(req map[string]any) error {
	bundle, _ := req["PeeringTrustBundle"].(map[string]any)
	name := peerText(bundle, "PeerName")
	if name == "" {
		return errors.New("missing peer name")
	}
	peering := tx.peeringNamed(name)
	switch {
	case peering == nil:
		return fmt.Errorf("cannot write peering trust bundle for unknown peering %s", name)
	case peerState(peering.Fields) == wire.PeeringDeleting:
		return errors.New("cannot write to peering that is marked for deletion")
	}
	certificates, _ := bundle["RootPEMs"].([]any)
	whole := make([]any, len(certificates))
	for i, c := range certificates {
		text, _ := c.(string)
		whole[i] = strings.TrimSuffix(text, "\n") + "\n"
	}
	tx.changePeering(peering, "PeerCAPems", whole)
	bundle["CreateIndex"], bundle["ModifyIndex"] = tx.idx, tx.idx
	if existing := tx.peerRow(wire.PeeringTrustBundleWriteType, name); existing != nil {
		bundle["CreateIndex"] = existing.Fields["CreateIndex"]
	}
	tx.putPeering(wire.PeeringTrustBundleWriteType, name, bundle)
	return nil
}

// TrustBundleDelete deletes the certificates of a peer.
func (tx *Tx) TrustBundleDelete(req map[string]any) error {
	if row := tx.peerRow(wire.PeeringTrustBundleWriteType, peerText(req, "Name")); row != nil {
		tx.removePeering(row)
	}
	return nil
}

// PeeringSecretsWrite changes the secrets of a peering.
func (tx *Tx) PeeringSecretsWrite(req map[string]any) error {
	if err := tx.writeSecrets(req); err != nil {
		return fmt.Errorf("failed to write peering secret: %w", err)
	}
	return nil
}

func (tx *Tx) writeSecrets(req map[string]any) error {
	id := peerText(req, "PeerID")
	peering := tx.peerRow(wire.PeeringWriteType, id)
	if peering == nil {
		return fmt.Errorf("unknown peering %q for secret", id)
	}
	existing := map[string]any{}
	if row := tx.peerRow(wire.PeeringSecretsWriteType, id); row != nil {
		existing = row.Fields
	}
	next, err := tx.nextSecrets(req, existing, dials(peering.Fields))
	if err == nil {
		next["PeerID"] = id
		tx.putPeering(wire.PeeringSecretsWriteType, id, next)
	}
	return err
}

// nextSecrets returns the secrets of a peering after a request.
func (tx *Tx) nextSecrets(req, existing map[string]any, dials bool) (map[string]any, error) {
	establishment, active, pending := peerText(existing, "Establishment", "SecretID"), peerText(existing, "Stream", "ActiveSecretID"), peerText(existing, "Stream", "PendingSecretID")
	secrets := func(establishment, active, pending string) map[string]any {
		return map[string]any{"Establishment": map[string]any{"SecretID": establishment}, "Stream": map[string]any{"ActiveSecretID": active, "PendingSecretID": pending}}
	}
	generated, exchanged, promoted := peerText(req, "GenerateToken", "EstablishmentSecret"), peerText(req, "ExchangeSecret", "PendingStreamSecret"), peerText(req, "PromotePending", "ActiveStreamSecret")
	switch established := peerText(req, "Establish", "ActiveStreamSecret"); {
	case dials && established != "":
		return secrets("", established, ""), nil
	case dials || established != "":
		return nil, errors.New("the request is not valid for this side of the peering")
	case tx.isSecretUsed(generated) || tx.isSecretUsed(exchanged):
		return nil, errors.New("peering secret is already in use, retry the operation")
	case generated != "":
		return secrets(generated, active, pending), nil
	case exchanged != "" && establishment == "":
		return nil, errors.New("invalid establishment secret: peering was already established")
	case exchanged != "" && establishment != peerText(req, "ExchangeSecret", "EstablishmentSecret"):
		return nil, errors.New("invalid establishment secret")
	case exchanged != "":
		return secrets("", active, exchanged), nil
	case promoted != "" && promoted != pending:
		return nil, errors.New("invalid pending stream secret")
	case promoted != "":
		return secrets(establishment, promoted, ""), nil
	default:
		return nil, errors.New("missing secret ID")
	}
}

// isSecretUsed reports whether a peering has a secret already.
func (tx *Tx) isSecretUsed(secret string) bool {
	if secret == "" {
		return false
	}
	for row := range scan[peerRow](tx.tx, tablePeerings, byID+prefixOf, wire.PeeringSecretsWriteType.String(), "") {
		if p := tx.peerRow(wire.PeeringWriteType, row.ID); p != nil && !dials(p.Fields) && slices.Contains([]string{
			peerText(row.Fields, "Establishment", "SecretID"), peerText(row.Fields, "Stream", "ActiveSecretID"), peerText(row.Fields, "Stream", "PendingSecretID"),
		}, secret) {
			return true
		}
	}
	return false
}

// peeringRecords yields the snapshot records of peerings.
func (v *View) peeringRecords(yield func(wire.MessageType, any) bool) bool {
	return each(v, tablePeerings, func(r *peerRow) bool { return yield(r.Type, wire.PeeringRecords[r.Type].Encode(r.Fields)) })
}

// restorePeering returns a function that adds the record of a peering. key is the field with
// its ID.
func (tx *Tx) restorePeering(t wire.MessageType, key string) func(*[]byte) error {
	return func(data *[]byte) error {
		fields, err := wire.PeeringRecords[t].Decode(*data)
		if err != nil {
			return err
		}
		id := peerText(fields, key)
		if id == "" {
			return fmt.Errorf("%w: it has no %s", ErrSkipped, key)
		}
		tx.putPeering(t, id, fields)
		return nil
	}
}
