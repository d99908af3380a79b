//go:build !purego

#include "go_asm.h"
#include "textflag.h"

#define READER R8
#define BITS AX      // the next bits of the input
#define COUNT DX     // its low byte counts the bits in BITS that lie before IN
#define IN SI
#define IN_LIMIT R9
#define OUT DI
#define OUT_LIMIT R10
#define OUT_START R11
#define ENTRY BX
#define LENGTH R12
#define DISTANCE R13
#define TEMP R14

// REFILL makes all 64 bits of BITS valid, and counts at least 56 of them. A turn of the loop consumes
// at most 48, so it can look up the next symbol before the next refill.
#define REFILL \
	MOVBLZX COUNT, CX;  \
	MOVQ    (IN), TEMP; \
	SHLQ    CX, TEMP;   \
	ORQ     TEMP, BITS; \
	XORL    $63, CX;    \
	SHRL    $3, CX;     \
	ADDQ    CX, IN;     \
	ORL     $56, COUNT

#define LOOKUP(table, firstBits) \
	MOVL BITS, ENTRY;                \
	ANDL $((1<<firstBits)-1), ENTRY; \
	MOVL table(READER)(ENTRY*4), ENTRY

#define FOLLOW_LINK(table, firstBits) \
	MOVL BITS, TEMP;                        \
	ANDL $((1<<const_maxCodeBits)-1), TEMP; \
	SHRL $firstBits, TEMP;                  \
	SHRL $16, ENTRY;                        \
	ADDL TEMP, ENTRY;                       \
	MOVL table(READER)(ENTRY*4), ENTRY

#define CONSUME \
	MOVL ENTRY, CX; \
	SHRQ CX, BITS;  \
	SUBL ENTRY, COUNT

#define LITERAL \
	CONSUME;           \
	SHRL $16, ENTRY;   \
	MOVB ENTRY, (OUT); \
	INCQ OUT;          \
	LOOKUP(Reader_literals, const_literalBits)

// VALUE consumes a symbol without flags, and computes entry.value.
#define VALUE(result) \
	XORL result, result; \
	BTSL ENTRY, result;  \
	DECL result;         \
	ANDL BITS, result;   \
	CONSUME;             \
	SHRL $8, CX;         \
	SHRL CX, result;     \
	SHRL $16, ENTRY;     \
	ADDL ENTRY, result

// func symbolsAVX2(r *Reader, limit int, periods *[16]period) state
TEXT ·symbolsAVX2(SB), NOSPLIT, $0-32
	MOVQ r+0(FP), READER
	LEAQ Reader_output(READER), OUT_START
	MOVQ Reader_written(READER), OUT
	ADDQ OUT_START, OUT
	MOVQ limit+8(FP), OUT_LIMIT
	ADDQ OUT_START, OUT_LIMIT
	MOVQ (Reader_input+input_safe)(READER), IN_LIMIT
	LEAQ (Reader_input+input_buffer)(READER)(IN_LIMIT*1), IN_LIMIT

	// Start with the rest of the current byte.
	MOVQ    (Reader_input+input_bit)(READER), CX
	MOVQ    CX, IN
	SHRQ    $3, IN
	LEAQ    (Reader_input+input_buffer+1)(READER)(IN*1), IN
	MOVQ    -1(IN), BITS
	ANDL    $7, CX
	SHRQ    CX, BITS
	MOVL    $8, COUNT
	SUBL    CX, COUNT
	LOOKUP(Reader_literals, const_literalBits)
	PCALIGN $32

turn:
	REFILL

	TESTL $const_isLiteral, ENTRY
	JEQ   match
	LITERAL
	TESTL $const_isLiteral, ENTRY
	JEQ   refillMatch
	LITERAL
	TESTL $const_isLiteral, ENTRY
	JEQ   refillMatch
	LITERAL

check:
	CMPQ OUT, OUT_LIMIT
	JCC  pause
	CMPQ IN, IN_LIMIT
	JCS  turn

pause:
	MOVQ $const_inSymbols, ret+24(FP)

save:
	SUBQ    OUT_START, OUT
	MOVQ    OUT, Reader_written(READER)
	LEAQ    (Reader_input+input_buffer)(READER), TEMP
	SUBQ    TEMP, IN
	SHLQ    $3, IN
	MOVBLZX COUNT, COUNT
	SUBQ    COUNT, IN
	MOVQ    IN, (Reader_input+input_bit)(READER)
	RET
	PCALIGN $32

refillMatch:
	REFILL

match:
	TESTL $(const_isLink|const_isEnd|const_isInvalid), ENTRY
	JNE   rareSymbol
	VALUE(LENGTH)
	LOOKUP(Reader_distances, const_distanceBits)

distance:
	TESTL $(const_isLink|const_isInvalid), ENTRY
	JNE   rareDistance
	VALUE(DISTANCE)
	LOOKUP(Reader_literals, const_literalBits)
	MOVQ  OUT, TEMP
	SUBQ  DISTANCE, TEMP
	CMPQ  TEMP, OUT_START
	JLT   fail
	MOVQ  OUT, CX
	ADDQ  LENGTH, OUT
	CMPL  DISTANCE, $16
	JCS   near

far:
	VMOVDQU (TEMP), X0
	VMOVDQU X0, (CX)
	ADDQ    $16, TEMP
	ADDQ    $16, CX
	CMPQ    CX, OUT
	JCS     far
	JMP     check

near:
	IMULQ   $period__size, DISTANCE
	ADDQ    periods+16(FP), DISTANCE
	VMOVDQU (TEMP), X0
	VPSHUFB period_shuffle(DISTANCE), X0, X0

repeat:
	VMOVDQU X0, (CX)
	ADDQ    period_step(DISTANCE), CX
	CMPQ    CX, OUT
	JCS     repeat
	JMP     check

rareSymbol:
	TESTL $const_isInvalid, ENTRY
	JNE   fail
	TESTL $const_isEnd, ENTRY
	JNE   end
	FOLLOW_LINK(Reader_literals, const_literalBits)
	TESTL $const_isLiteral, ENTRY
	JEQ   match
	LITERAL
	JMP   check

rareDistance:
	TESTL $const_isInvalid, ENTRY
	JNE   fail
	FOLLOW_LINK(Reader_distances, const_distanceBits)
	JMP   distance

end:
	CONSUME
	MOVQ $const_atHeader, ret+24(FP)
	JMP  save

fail:
	MOVQ $const_damaged, ret+24(FP)
	RET
