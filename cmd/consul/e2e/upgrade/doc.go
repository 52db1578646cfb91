// Package upgrade follows the upgrade and rollback procedure of docs/guides/upgrade.md between the previous release and this build.
// It also checks that an older server tolerates a secure leader, and that this build opens the files of releases 0.5.0 to 0.7.0.
// It has only tests; `make upgrade` runs them, and `make upgrade-oldest` the direct upgrade from the oldest supported release.
//
// The cutover tests follow docs/guides/migration.md. `make mixed` runs them from HashiCorp Consul.
package upgrade
