/* Rust's standard library gets random bytes from ProcessPrng in bcryptprimitives.dll, which Wine 8 lacks. */
#include <windows.h>
#include <ntsecapi.h>

__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE bytes, SIZE_T size) {
    return size <= MAXDWORD && RtlGenRandom(bytes, (ULONG)size);
}
