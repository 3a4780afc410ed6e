// Requests to the admin API of the node that served the page.
import { useEffect, useState } from "preact/hooks";

export class ApiError extends Error {
  constructor(
    message: string,
    readonly status: number,
    readonly outcome?: string,
  ) {
    super(message);
  }
}

interface Options {
  /** Makes it a POST. */
  body?: string | Blob | object;
  method?: "DELETE";
  /** The node that is to serve it. */
  node?: string;
  authorization?: string;
  /** In milliseconds. */
  timeout?: number;
}

/** A tag for templates that percent-encodes every value. */
export function url(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  // The API does not decode IDs in paths, and these two characters are legal there.
  const encode = (value: string | number) => encodeURIComponent(value).replace(/%3A|%40/g, decodeURIComponent);
  return String.raw(parts, ...values.map(encode));
}

/** Keeps the digits of integers that a JavaScript number would round. */
function exact(_key: string, value: unknown, context?: { source?: string }): unknown {
  return Number.isInteger(value) && !Number.isSafeInteger(value) ? (context?.source ?? value) : value;
}

const parse = (text: string) => (text.startsWith("{") ? JSON.parse(text, exact) : { message: text });

/** Throws an ApiError unless the request succeeds. */
export async function request(path: string, { body, method, node, authorization, timeout = 45_000 }: Options = {}): Promise<Response> {
  const headers = new Headers({ "Coterie-Console": "1" });
  const token = sessionStorage.getItem("token");
  if (authorization || token) headers.set("Authorization", authorization ?? `Bearer ${token}`);
  if (node) headers.set("Coterie-Node", node);
  const response = await fetch("." + path, {
    method: method ?? (body === undefined ? "GET" : "POST"),
    body: typeof body === "object" && !(body instanceof Blob) ? JSON.stringify(body) : body,
    headers,
    cache: "no-store",
    signal: AbortSignal.timeout(timeout),
  }).catch(() => {
    throw new ApiError("This node does not respond. Every other node also serves the console.", 0, "unknown");
  });
  if (response.ok) return response;
  const json = parse(await response.text());
  const message = [json.code ?? json.sqlstate, json.cause, json.message, json.detail, json.hint].filter(Boolean).join(" ");
  throw new ApiError(json.outcome === "unknown" ? `${message} The outcome is unknown.` : message, response.status, json.outcome);
}

/** The response's JSON object. A response in plain text becomes its `message`. */
export async function api<T>(path: string, options?: Options): Promise<T> {
  return parse(await (await request(path, options)).text());
}

export interface Loaded<T> {
  /** The last success, which stays while later attempts fail. */
  data?: T;
  error?: ApiError;
}

/** Loads when `inputs` change, and again after each `interval` while the page is visible. */
export function useLoad<T>(load: () => Promise<T>, inputs: unknown[], interval = 0): Loaded<T> {
  const [state, setState] = useState<Loaded<T>>({});
  useEffect(() => {
    let active = true;
    setState({});
    (async () => {
      for (let first = true; active && (first || interval > 0); first = false) {
        if (first || !document.hidden) {
          await load().then(
            (data) => active && setState({ data }),
            (error) => active && setState(({ data }) => ({ data, error })),
          );
        }
        await new Promise((resolve) => setTimeout(resolve, interval));
      }
    })();
    return () => {
      active = false;
    };
  }, inputs);
  return state;
}

export function useGet<T>(path: string, interval = 0): Loaded<T> {
  return useLoad(() => api<T>(path), [path], interval);
}

interface FromNodes<T> {
  responses: (T & { node: string })[];
  /** The nodes that failed. */
  missing: string[];
}

/** For what each node knows only of itself. It throws if none responds. */
export async function fromNodes<T>(nodes: string[], pathOf: (node: string) => string): Promise<FromNodes<T>> {
  const results = await Promise.allSettled(nodes.map(async (node) => ({ ...(await api<T>(pathOf(node), { node })), node })));
  const responses = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  if (responses.length === 0 && results[0]?.status === "rejected") throw results[0].reason;
  return { responses, missing: nodes.filter((_, i) => results[i].status === "rejected") };
}

export async function fromAllNodes<T>(path: string): Promise<FromNodes<T>> {
  const { nodes } = await api<{ nodes: { name: string }[] }>("/nodes");
  return fromNodes(
    nodes.map(({ name }) => name),
    () => path,
  );
}
