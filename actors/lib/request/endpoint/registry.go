package endpoint

// Methods lists the methods that other agents can call by name, in the order of Consul's
// documentation.
var Methods = []Method{
	&ListNodes, &ListServices, &ServiceList, &ServiceNodes, &NodeServices, &NodeServiceList, &GatewayServices, &VirtualIPForService, &Proxy, &ProxyCount,
	&Register, &Deregister, &ReportCheck,
	&ChecksInState, &NodeChecks, &ServiceChecks, &HealthServiceNodes, &StatusChanges, &HealthHistory,
	&KVGet, &KVList, &KVListKeys, &KVApply, &KVHistory, &KVChanges,
	&SessionGet, &SessionList, &NodeSessions, &SessionLocks, &SessionApply,
	&PreparedQueryGet, &PreparedQueryList, &PreparedQueryApply,
	&CoordinateListNodes, &CoordinateNode,
	&AutopilotGetConfiguration, &AutopilotSetConfiguration, &OperatorUsage, &FeatureGates,
	&NodeInfo, &NodeDump, &ServiceDump, &CatalogOverview, &GatewayServiceDump, &ServiceGateways, &AssignManualVIPs, &Search,
	&ServiceTopology, &MeshMap, &GatewayIntentions, &ExportedServicesForPeer,
	&IntentionUpstreams, &IntentionUpstreamsDestination, &PeeredUpstreams,
	&FederationStateList, &FederationStateGet, &FederationGateways, &FederationStateApply,
	&DiscoveryChainGet,
	&PeeringList, &PeeringServers, &TrustBundles, &ExportedPeeredServices, &ImportedServices, &PeeringGenerateToken, &PeeringExchangeSecret, &PeeringDelete,
	&SnapshotIsolation, &SnapshotActivate,
	&TxnRead, &TxnApply,
	&ConfigEntryGet, &ConfigEntryList, &ConfigEntryListAll, &ConfigEntryApply, &ConfigEntryDelete, &ResolveServiceConfig,
	&IntentionList, &IntentionGet, &IntentionMatch, &IntentionCheck,
	&ConnectCARoots, &ConnectCAConfigurationGet,
	&ACLExplain, &ACLTokenRead, &ACLTokenList, &ACLTokenBatchRead, &ACLTokenSet, &ACLTokenClone, &ACLTokenDelete,
	&ACLPolicyRead, &ACLPolicyList, &ACLPolicyBatchRead, &ACLPolicyResolve, &ACLPolicySet, &ACLPolicyDelete,
	&ACLRoleRead, &ACLRoleList, &ACLRoleBatchRead, &ACLRoleResolve, &ACLRoleSet, &ACLRoleDelete,
	&ACLAuthMethodRead, &ACLAuthMethodList, &ACLAuthMethodSet, &ACLAuthMethodDelete,
	&ACLBindingRuleRead, &ACLBindingRuleList, &ACLBindingRuleSet, &ACLBindingRuleDelete,
	aclCAS{&ACLTokenSet}, aclCAS{&ACLPolicySet}, aclCAS{&ACLRoleSet}, aclCAS{&ACLAuthMethodSet}, aclCAS{&ACLBindingRuleSet},
	aclCAS{&ACLTokenDelete}, aclCAS{&ACLPolicyDelete}, aclCAS{&ACLRoleDelete}, aclCAS{&ACLAuthMethodDelete}, aclCAS{&ACLBindingRuleDelete},
	&ACLOIDCMethods, &ACLLogout, &WebLogout, &WebLogoutRead, &ACLAuthorize, &ACLReplicationStatus,
	&ReplicaSnapshot, &ReplicaChanges,
}

var byName = func() map[string]Method {
	m := make(map[string]Method, len(Methods))
	for _, method := range Methods {
		m[method.Name()] = method
	}
	return m
}()

// Lookup returns the method of that name, a ReadMethod or a WriteMethod.
func Lookup(name string) (Method, bool) {
	m, ok := byName[name]
	return m, ok
}
