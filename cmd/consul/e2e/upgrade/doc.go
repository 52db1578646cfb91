// Package upgrade follows the upgrade and rollback procedure of docs/guides/upgrade.md between the previous release and this build.
// It also checks that the previous release and Consul tolerate a secure leader, and that this build opens the files of earlier
// releases. It has only tests, which `make upgrade` runs.
//
// The cutover tests follow docs/guides/migration.md. `make mixed` runs them from HashiCorp Consul.
package upgrade
