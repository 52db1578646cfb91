package mesh

// EnvoyVersions lists the Envoy versions that this release was tested with, latest first. Clients such as Nomad choose from it.
// Other patch releases of these versions also work.
var EnvoyVersions = []string{"1.40.0", "1.39.3", "1.38.3", "1.37.0", "1.36.2"}
