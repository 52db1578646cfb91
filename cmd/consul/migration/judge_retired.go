package migration

// judgeKeyHistory reports that earlier releases keep more values. It records whether the agent runs one of them, or Consul.
func judgeKeyHistory(c *cluster, shown map[string]any) {
	_, current := shown["KVHistoryPrefixes"]
	c.revivesCA = !current
	if size, _ := shown["KVHistorySize"].(float64); size > 0 && !current {
		c.add(Differs, "key history", "it keeps times and authors for every key, but overwritten and deleted values only under listed prefixes",
			`to keep undo for a prefix, add limits { kv_history_prefixes = ["PREFIX/"] } to each server when you replace its binary`)
	}
}

// judgeRetiredKeys reports where the mesh CA stops using a key that the cluster's CA would still sign with.
func judgeRetiredKeys(c *cluster) {
	if !c.revivesCA {
		return
	}
	c.add(Differs, "mesh CA in a snapshot restore", "a restore keeps the running CA and its configuration if it has retired a key since the snapshot",
		"in runbooks, undo a CA rotation with `consul connect ca set-config`")
	if c.vault {
		c.add(Differs, "revoked intermediate CA", "if RootPKIPath has revoked the intermediate certificate, the leader stops signing with it and replaces it", "")
	}
}
