#include "client/process_terminal.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include "base/user_text.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

/// Up to the end of the line, which is taken and left out.
std::string ReadLine(int from) {
  std::string line;
  for (char c = 0; read(from, &c, 1) == 1 && c != '\n';) line += c;
  if (line.ends_with('\r')) line.pop_back();
  return line;
}

}  // namespace

Result<std::string> AskSecret(const std::string& prompt) {
  const int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
  termios shown{};
  if (terminal < 0 || tcgetattr(terminal, &shown) != 0) {
    if (terminal >= 0) close(terminal);
    return Fail(ErrorCode::kInvalidArgument,
                "A password is required, but there is no terminal to prompt for it. Pass "
                "--password-file ('-' for stdin) or set COTERIE_PASSWORD.");
  }
  termios silent = shown;
  silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
  tcsetattr(terminal, TCSAFLUSH, &silent);
  (void)!write(terminal, prompt.data(), prompt.size());
  std::string secret = ReadLine(terminal);
  (void)!write(terminal, "\n", 1);
  tcsetattr(terminal, TCSAFLUSH, &shown);
  close(terminal);
  return secret;
}

Result<std::string> ReadSecret(const std::string& path) {
  if (path == "-") return std::string(user_text::WithoutBom(ReadLine(STDIN_FILENO)));
  COT_ASSIGN(const std::string text, ReadTextFile(path));
  // Its first line would otherwise become a password that no client can send.
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return Fail(ErrorCode::kInvalidArgument, path + " is UTF-16; save it as UTF-8.");
  }
  const std::string line(user_text::WithoutBom(text.substr(0, text.find('\n'))));
  return line.ends_with('\r') ? line.substr(0, line.size() - 1) : line;
}

}  // namespace coterie::cli
