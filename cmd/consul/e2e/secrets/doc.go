// Package secrets tests that no secret reaches a caller with read permissions or none. It has only tests.
package secrets
