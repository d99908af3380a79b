// Package limited runs the programs in real control groups, with no more memory than a job is
// said to need. It needs Linux and the right to make a group, and is skipped otherwise.
package limited
