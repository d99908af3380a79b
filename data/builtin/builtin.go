// Package builtin names the data set that needs no files, for packages that must not link package data.
package builtin

// Name is that set's name.
const Name = "digits"
