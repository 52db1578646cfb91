package state

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// serialNumberKey is the key of the index row that holds the last serial number.
const serialNumberKey = "connect-ca-builtin-serial"

var (
	errOneActiveRoot = errors.New("there must be exactly one active CA")
	errRootID        = errors.New("Missing CA Root ID")
	errCAConfig      = errors.New("ModifyIndex did not match existing")
)

// CAApply applies a request to the certificate authority. The result is returned to the
// proposer: whether the request was applied, or a serial number.
func (tx *Tx) CAApply(r *wire.CARequest) (any, error) {
	switch r.Op {
	case wire.CASetConfig:
		if r.Config == nil {
			return nil, errCAConfig
		}
		if r.Config.ModifyIndex != 0 {
			return true, tx.caCASConfig(r.Config)
		}
		tx.caSetConfig(r.Config)
		return nil, nil
	case wire.CASetRoots:
		return tx.caSetRoots(r.Index, r.Roots)
	case wire.CASetRootsAndConfig:
		return tx.caSetRootsAndConfig(r)
	case wire.CASetProviderState:
		if r.ProviderState == nil {
			return false, nil
		}
		tx.caSetProviderState(r.ProviderState)
		return true, nil
	case wire.CADeleteProviderState:
		if r.ProviderState != nil {
			if existing := first[wire.CAConsulProviderState](tx.tx, tableConnectCABuiltin, byID, r.ProviderState.ID); existing != nil {
				remove(tx.tx, tableConnectCABuiltin, existing)
				tx.raiseIndexes(tableConnectCABuiltin)
			}
		}
		return true, nil
	case wire.CAIncrementSerialNumber:
		return tx.caNextSerialNumber(), nil
	default:
		return nil, fmt.Errorf("Invalid CA operation '%s'", r.Op)
	}
}

// caSetRootsAndConfig replaces the roots and the configuration. Servers of Consul do each for
// itself: the one that has the current index is replaced, and the other is not. The result is
// then false or an error.
func (tx *Tx) caSetRootsAndConfig(r *wire.CARequest) (any, error) {
	done, err := tx.caSetRoots(r.Index, r.Roots)
	if err != nil || !done && !tx.sharesLog() {
		return done, err
	}
	if r.Config == nil {
		return nil, errCAConfig
	}
	if err := tx.caCASConfig(r.Config); err != nil {
		if done && tx.sharesLog() {
			return err, nil // the roots stay
		}
		return nil, err
	}
	return done, nil
}

// caSetRoots replaces the roots if their index equals the given one. It reports whether
// it did.
func (tx *Tx) caSetRoots(index uint64, roots []*wire.CARoot) (bool, error) {
	active := 0
	for _, r := range roots {
		switch {
		case r == nil || r.ID == "":
			return false, errRootID
		case r.Active:
			active++
		}
	}
	if active != 1 {
		return false, errOneActiveRoot
	}
	if tx.maxIndex(tableConnectCARoots) != index {
		return false, nil
	}
	created := map[string]uint64{}
	for _, old := range scanAll[wire.CARoot](tx.tx, tableConnectCARoots, byID+prefixOf) {
		created[old.ID] = old.CreateIndex
		remove(tx.tx, tableConnectCARoots, old)
	}
	for _, r := range roots {
		row := *r
		row.CreateIndex, row.ModifyIndex = tx.idx, tx.idx
		if index, ok := created[r.ID]; ok {
			row.CreateIndex = index
		}
		insert(tx.tx, tableConnectCARoots, &row)
	}
	tx.raiseIndexes(tableConnectCARoots)
	return true, nil
}

// caCASConfig replaces the configuration if its ModifyIndex equals that of c. For a first
// configuration that is 0.
func (tx *Tx) caCASConfig(c *wire.CAConfiguration) error {
	existing := first[wire.CAConfiguration](tx.tx, tableConnectCAConfig, byID, "")
	if existing == nil && c.ModifyIndex != 0 || existing != nil && existing.ModifyIndex != c.ModifyIndex {
		return errCAConfig
	}
	tx.caSetConfig(c)
	return nil
}

func (tx *Tx) caSetConfig(c *wire.CAConfiguration) {
	config := *c
	config.CreateIndex, config.ModifyIndex = tx.idx, tx.idx
	if existing := first[wire.CAConfiguration](tx.tx, tableConnectCAConfig, byID, ""); existing != nil {
		config.CreateIndex = existing.CreateIndex
		if config.ClusterID == "" {
			config.ClusterID = existing.ClusterID
		}
	}
	insert(tx.tx, tableConnectCAConfig, &config)
}

func (tx *Tx) caSetProviderState(s *wire.CAConsulProviderState) {
	row := *s
	row.CreateIndex, row.ModifyIndex = tx.idx, tx.idx
	if existing := first[wire.CAConsulProviderState](tx.tx, tableConnectCABuiltin, byID, s.ID); existing != nil {
		row.CreateIndex = existing.CreateIndex
	}
	insert(tx.tx, tableConnectCABuiltin, &row)
	tx.raiseIndexes(tableConnectCABuiltin)
}

func (tx *Tx) caNextSerialNumber() uint64 {
	last := tx.maxIndex(serialNumberKey)
	if last == 0 {
		last = tx.maxIndex(tableConnectCABuiltin)
	}
	tx.raiseIndexesTo(last+1, serialNumberKey)
	return last + 1
}

// CARoots returns the roots and the configuration of the certificate authority. Both are
// nil before it was initialized.
func (q *Queries) CARoots(ws memdb.WatchSet) (uint64, []*wire.CARoot, *wire.CAConfiguration) {
	ch, config := firstWatch[wire.CAConfiguration](q.tx, tableConnectCAConfig, byID, "")
	watch(ws, ch)
	idx := q.maxIndexWatch(ws, tableConnectCARoots)
	if config == nil {
		return idx, nil, nil
	}
	var roots []*wire.CARoot
	for root := range scan[wire.CARoot](q.tx, tableConnectCARoots, byID+prefixOf) {
		roots = append(roots, root)
	}
	return max(idx, config.ModifyIndex), roots, config
}

// CAProviderState returns the secrets that the built-in authority stores for a root, or nil. While an intermediate certificate
// is replaced there are two; the root lists the one that is in force last.
func (q *Queries) CAProviderState(root *wire.CARoot) (found *wire.CAConsulProviderState) {
	same := func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }
	for s := range scan[wire.CAConsulProviderState](q.tx, tableConnectCABuiltin, byID+prefixOf) {
		switch last := len(root.IntermediateCerts) - 1; {
		case !same(s.RootCert, root.RootCert):
		case last >= 0 && same(s.IntermediateCert, root.IntermediateCerts[last]):
			return s
		case found == nil || s.IntermediateCert == "":
			found = s
		}
	}
	return found
}

// CAProviderStates returns all secrets of the built-in CA.
func (q *Queries) CAProviderStates() []*wire.CAConsulProviderState {
	return scanAll[wire.CAConsulProviderState](q.tx, tableConnectCABuiltin, byID+prefixOf)
}

func (tx *Tx) restoreCARoot(r *wire.CARoot) error {
	if r.ID == "" {
		return errRootID
	}
	insert(tx.tx, tableConnectCARoots, r)
	tx.raiseIndexesTo(r.ModifyIndex, tableConnectCARoots)
	return nil
}

func (tx *Tx) restoreCAProviderState(s *wire.CAConsulProviderState) error {
	insert(tx.tx, tableConnectCABuiltin, s)
	tx.raiseIndexesTo(s.ModifyIndex, tableConnectCABuiltin)
	return nil
}
