//go:build purego

package isa

const assembled = false
