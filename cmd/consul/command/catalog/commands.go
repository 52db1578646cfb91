// Package catalog implements `consul catalog`, `services`, `maint` and `troubleshoot dns`.
package catalog

import "github.com/actor-consul/consul/cmd/consul/cli"

// Commands lists the commands of this package.
var Commands = cli.Table{
	"catalog":                    newCatalogCommand,
	"catalog datacenters":        newCatalogDatacentersCommand,
	"catalog nodes":              newCatalogNodesCommand,
	"catalog services":           newCatalogServicesCommand,
	"maint":                      newMaintCommand,
	"services":                   newServicesCommand,
	"services deregister":        newServicesDeregisterCommand,
	"services export":            newServicesExportCommand,
	"services exported-services": newExportedServicesCommand,
	"services register":          newServicesRegisterCommand,
	"services update":            newServicesUpdateCommand,
	"troubleshoot dns":           newTroubleshootDNSCommand,
}
