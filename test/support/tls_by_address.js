// For `node --require`. grpc-js gives an IP address as the TLS server name, which Node.js refuses, and the nodes of a test have no
// host names. This omits such a name; the certificate is still checked against the address.
const net = require("node:net");
const tls = require("node:tls");

const connect = tls.connect;
tls.connect = (options, ...rest) => {
  const byAddress = net.isIP(options?.servername ?? "") !== 0;
  return connect(byAddress ? { ...options, host: options.servername, servername: undefined } : options, ...rest);
};
