// Package logfields tests that the log of a cluster can be read from its fields alone.
package logfields
