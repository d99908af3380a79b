package kernels

// EachImpl is for the tests that import nn, which cannot be in this package.
var EachImpl = eachImpl
