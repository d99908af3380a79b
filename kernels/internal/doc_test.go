// These tests use only exported names. Beside the tests inside package kernels, their imports of
// nn, job and optim would make Go compile those packages a second time.
package internal_test
