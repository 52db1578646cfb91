//go:build !race

package agenttest

// RaceDetector is true if the tests run with the race detector.
const RaceDetector = false
