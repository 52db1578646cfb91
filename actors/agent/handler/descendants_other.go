//go:build !linux

package handler

// descendants finds processes only on Linux.
func descendants(int) []int { return nil }
