// A certified OpenID Connect provider, whose keys, groups and ID tokens a test can change.

import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { createServer, type RequestListener } from "node:http";
import Provider, { type JWK } from "oidc-provider";

/** Has characters that HTTP Basic must encode. */
export const CLIENT_SECRET = "a secret+with:%~";

export class IdentityProvider {
  groups: string[] = [];
  /** Replaces claims of the ID tokens, which are then signed again. */
  claims: object = {};
  isDown = false;
  private listener: RequestListener | undefined;
  private readonly server = createServer((request, response) => (this.isDown ? request.socket.destroy() : this.listener?.(request, response)));

  constructor(readonly issuer: string) {
    this.server.listen(Number(new URL(issuer).port), "127.0.0.1");
  }

  /** Each call makes a new signing key. */
  serve(client: string): void {
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const grants = ["authorization_code", "refresh_token", "urn:ietf:params:oauth:grant-type:device_code"];
    const provider = new Provider(this.issuer, {
      clients: [{ client_id: "microtome", client_secret: CLIENT_SECRET, redirect_uris: [`${client}/login`], grant_types: grants }],
      jwks: { keys: [{ ...privateKey.export({ format: "jwk" }), kid: randomUUID() } as JWK] },
      claims: { profile: ["name", "preferred_username"], groups: ["groups"] },
      cookies: { keys: ["test"] },
      features: { deviceFlow: { enabled: true } },
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, preferred_username: sub, name: `The ${sub}`, groups: this.groups }) }),
    });
    provider.use(async (context, next) => {
      await next();
      // Its pages would load a font from the internet.
      if (typeof context.body === "string") context.body = context.body.replace(/@import url\(.*?\);/g, "");
      const body = context.body as { id_token?: string } | undefined;
      if (!body?.id_token) return;
      const [header, payload = ""] = body.id_token.split(".");
      const signed = `${header}.${Buffer.from(JSON.stringify({ ...JSON.parse(String(Buffer.from(payload, "base64url"))), ...this.claims })).toString("base64url")}`;
      body.id_token = `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
    });
    this.listener = provider.callback();
  }

  stop(): void {
    this.server.close().closeAllConnections();
  }
}
