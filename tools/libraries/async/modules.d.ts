// The driver installs these libraries, in several releases, so their types are unknown here.
declare module "@hocuspocus/*";
declare module "@markwylde/*";
declare module "@teamwork/*";
declare module "axios";
declare module "conf";
declare module "memdown";
declare module "nedb";
declare module "server/*";
declare module "sharedb";
declare module "sharedb/*";
declare module "swim";
declare module "ws";
declare module "y-websocket";
declare module "yjs";
