//go:build purego

package isa

const assemblyEnabled = false
