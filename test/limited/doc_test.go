//go:build long

// Package limited runs the programs with no more memory than a job is said to need, in real control
// groups and under ulimit. It needs Linux. Tests in groups are skipped without the right to make one.
package limited
