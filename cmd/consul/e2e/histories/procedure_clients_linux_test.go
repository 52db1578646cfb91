package histories

import "fmt"

var (
	checkMigration = cite("migration", "Before you migrate", "migrate check")
	saveBefore     = cite("migration", "Before you migrate", "snapshot save")
	replaceClient  = cite("migration", "Migrate client agents", "install")
)

func (o *operator) useConsulClient() {
	o.model.Node("c1").Previous = true
	o.provision = func(m *machine) { o.writeFile(m.dir+"/data.hcl", fmt.Sprintf("data_dir = %q", m.dataDir())) } // for `consul validate`
}

// migrateClient migrates a client agent of Consul's servers, and returns it to Consul.
func (o *operator) migrateClient() {
	client, admin := o.machines["c1"], o.newServer()
	o.tooEarly(client, replaceClient)
	o.do(admin, checkMigration, "10.0.0.1", o.ip("s1"), "-token-file=management.token", "")
	o.do(o.machines["s1"], saveBefore)
	back := func() { o.do(client, replaceClient, "install ./consul", "install previous") }
	o.withWayBack(back, func() { o.do(client, replaceClient) })
	o.settle()
	back()
}
