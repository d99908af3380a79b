// Package fused shows that TestNothingIsFused finds fused instructions.
package fused

func Sum(a, b, c float32) float32 { return a*b + c }

func Difference(a, b, c float64) float64 { return a*b - c }

func Rounded(a, b, c float32) float32 { return float32(a*b) + c }
