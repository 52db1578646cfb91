package state

// CopyACLs returns a separate store with only the view's ACL objects and system metadata.
func (v *View) CopyACLs() *Store {
	r := NewRestorer(v.index)
	for _, table := range []string{tableACLPolicies, tableACLRoles, tableACLAuthMethods, tableACLBindingRules, tableACLTokens, tableSystemMetadata} {
		rows, _ := v.tx.Get(table, byID+prefixOf)
		for row := range rows {
			r.tx.tx.Insert(table, row)
		}
	}
	r.tx.raiseIndexesTo(v.ACLBootstrapIndex(), bootstrapKey)
	return r.Commit()
}
